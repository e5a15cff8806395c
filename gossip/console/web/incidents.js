// The list of incidents, and the details of one of them.

import { $, make, pairs, rowsOf, set } from "./dom.js"
import { Course } from "./plots.js"
import * as say from "./words.js"

let known = "" // identifies the list of past incidents that was fetched last
let past = []
let ongoing = []
let chosen = "" // ID of the incident that is shown with its plots
let plots = null

// list shows the ongoing incidents of a snapshot, and fetches the past ones if they have changed.
export async function list(s) {
  ongoing = s.ongoing_incidents
  write()
  const now = `${s.health.name} ${s.incidents} ${s.last_incident}`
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
  rowsOf($("incidents"), [...ongoing, ...past].map((r) => [r.id, r]), "This member knows of no incident.", (tr) => {
    for (let i = 0; i < 6; i++) tr.append(make("td"))
    const open = make("button")
    open.type = "button"
    open.setAttribute("aria-controls", "incident")
    tr.firstChild.append(open)
  }, (tr, [, r]) => {
    const open = tr.firstChild.firstChild
    set(open, say.moment(r.began))
    open.onclick = () => show(r.id)
    open.setAttribute("aria-expanded", r.id === chosen)
    const words = [`${r.service} / ${r.endpoint}`, say.lasted(r), say.summary(r), say.incidentDecider(r), say.short(r.member)]
    words.forEach((w, i) => set(tr.children[i + 1], w))
  })
}

// mark updates the buttons of the list to indicate which incident is shown.
function mark() {
  for (const tr of $("incidents").children) tr.querySelector("button")?.setAttribute("aria-expanded", tr.key === chosen)
}

async function show(id) {
  const r = await fetch(`api/v1/incidents?id=${encodeURIComponent(id)}`).then((a) => (a.ok ? a.json() : [])).catch(() => [])
  if (r.length === 0) {
    known = "" // the incident has been evicted, so refresh the list
    return
  }
  chosen = id
  mark()
  describe(r[0])
}

function describe(r) {
  $("incident").hidden = false
  set($("incident-title"), `${r.service} / ${r.endpoint}, ${say.moment(r.began)}`)
  set($("incident-story"), say.story(r))
  const c = r.calls
  pairs($("incident-facts"), [
    ["Lasted", say.lasted(r)],
    ["Detected by", say.finder(r)],
    ["At worst", say.worst(r)],
    ["Throttled for", r.dimmed > 0 ? say.span(r.dimmed) : "–"],
    ["Recovery took", r.recovery > 0 ? say.span(r.recovery) : "–"],
    ["Local breaker open for", r.breaker_open > 0 ? say.span(r.breaker_open) : "–"],
    ["Retries", c.retries.toLocaleString("en")],
    ["Retries skipped: retries off", c.held.toLocaleString("en")],
    ["Retries skipped: no budget", c.denied.toLocaleString("en")],
    ["Rejected here", say.refused(r)],
    ["Sent to another endpoint", c.diverted.toLocaleString("en")],
    ...(r.borrowed > 0 ? [["Tokens borrowed", say.number(r.borrowed)]] : []),
  ])
  if (!plots) {
    plots = [new Course("incidentAdmitted", "admit ratio"), new Course("incidentLoad", "attempts per second")]
    $("incident-plots").append(...plots.map((p) => p.figure))
  }
  $("incident-plots").hidden = !r.course
  for (const p of plots) p.show(r)
  $("incident-title").focus()
}

$("incident-close").addEventListener("click", () => {
  $("incident").hidden = true
  const open = [...$("incidents").children].find((tr) => tr.key === chosen)?.querySelector("button")
  chosen = ""
  mark()
  open?.focus()
})
