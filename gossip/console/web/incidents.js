// The list of incidents, and the details of one of them.

import { $, make, pairs, rowsOf, set, table } from "./dom.js"
import { Course } from "./plots.js"
import * as say from "./words.js"

let known = "" // identifies the list of past incidents that was fetched last
let past = []
let ongoing = []
let chosen = null // the incident that the panel shows
let plots = null
let plotted = "" // the version of the record that the plots show
let loading = false // whether a request for the plots is in flight

// key identifies an incident. Its ID does not, because that changes when the incident ends.
const key = (r) => JSON.stringify([r.member, say.subject(r), r.began])
const version = (r) => JSON.stringify([key(r), r.id, r.ended])
const isChosen = (k) => chosen !== null && key(chosen) === k

// all returns each incident once, although one that is just ending can be in both lists.
function all() {
  const current = new Set(ongoing.map(key))
  return [...ongoing, ...past.filter((r) => !current.has(key(r)))]
}

// list shows the ongoing incidents of a snapshot, and fetches the past ones if they have changed.
export async function list(s) {
  const now = `${s.health.name} ${s.incidents} ${s.last_incident}`
  if (now !== known) past = all() // An incident that has just ended keeps its row until its record arrives.
  ongoing = s.ongoing_incidents
  write()
  if (now === known) return
  known = now
  try {
    const r = await fetch("api/v1/incidents")
    if (!r.ok) throw new Error(r.statusText)
    past = await r.json()
    write()
  } catch {
    known = "" // the next snapshot tries again
  }
}

function write() {
  rowsOf($("incidents"), all().map((r) => [key(r), r]), "This member knows of no incident.", (tr) => {
    for (let i = 0; i < 6; i++) tr.append(make("td"))
    const open = make("button")
    open.type = "button"
    open.setAttribute("aria-controls", "incident")
    tr.firstChild.append(open)
  }, (tr, [, r]) => {
    const open = tr.firstChild.firstChild
    set(open, say.moment(r.began))
    open.onclick = () => show(r)
    open.setAttribute("aria-expanded", isChosen(tr.key))
    const words = [say.subject(r), say.lasted(r), say.summary(r), say.incidentDecider(r), say.short(r.member)]
    words.forEach((w, i) => set(tr.children[i + 1], w))
  })
  if (chosen) refresh()
}

// show opens the panel.
function show(r) {
  chosen = r
  $("incident").hidden = false
  if (!plots) {
    plots = [new Course("incidentAdmitted", "admit ratio"), new Course("incidentLoad", "attempts per second")]
    $("incident-plots").append(...plots.map((p) => p.figure))
  }
  for (const p of plots) p.show(r) // A record of the list has no points, so this clears the plots.
  plotted = ""
  write()
  $("incident-title").focus()
}

// refresh brings the panel up to date with the list.
function refresh() {
  // The start of an incident, and so its key, can move in its first seconds.
  const continues = (r) => chosen.ongoing && isChosen(key({ ...r, began: chosen.began }))
  const listed = all().find((r) => isChosen(key(r))) ?? ongoing.find(continues)
  if (!listed) { // The member has evicted the record, or has restarted.
    describe({ ...chosen, ongoing: false, cut: chosen.cut || chosen.ongoing })
    return
  }
  chosen = listed
  describe(chosen)
  if (version(chosen) !== plotted) plot(chosen)
}

// plot fetches the points of an incident, and draws them if the panel still shows it.
async function plot(listed) {
  if (loading) return
  loading = true
  const found = await fetch(`api/v1/incidents?id=${encodeURIComponent(listed.id)}`).then((a) => (a.ok ? a.json() : [])).catch(() => [])
  loading = false
  const r = found.find((x) => isChosen(key(x)))
  if (!r) return // The next snapshot tries again.
  plotted = version(listed)
  $("incident-plots").hidden = !r.course
  for (const p of plots) p.show(r)
}

function describe(r) {
  set($("incident-title"), `${say.subject(r)}, ${say.moment(r.began)}`)
  set($("incident-headline"), say.summary(r))
  pairs($("incident-times"), say.times(r))
  set($("incident-coverage"), say.coverage(r))
  table($("incident-services"), say.serviceTable(r))
  table($("incident-endpoints"), say.endpointTable(r))
  pairs($("incident-facts"), say.endpointFacts(r))
  set($("incident-shadow"), say.shadow(r))
}

$("incident-close").addEventListener("click", () => {
  $("incident").hidden = true
  const open = $("incidents").querySelector("[aria-expanded=true]")
  chosen = null
  write()
  open?.focus()
})
