// Writes a snapshot into the page. Data become text, never markup.

import { fates } from "./fate.js"
import * as incidents from "./incidents.js"
import * as overrides from "./overrides.js"
import { key, Plot } from "./plots.js"
import * as say from "./words.js"

const $ = (id) => document.getElementById(id)

// set writes a text where it has changed.
export function set(el, text) {
  text = say.plain(text)
  if (el.textContent !== text) el.textContent = text
  return el
}

export function make(tag, cls, text) {
  const el = document.createElement(tag)
  if (cls) el.className = cls
  if (text !== undefined) el.textContent = say.plain(text)
  return el
}

export function badge(el, cls, text) {
  const name = `badge ${cls}`
  if (el.className !== name) el.className = name
  set(el, text)
}

// remove takes an element off the page, with its plots.
function remove(el) {
  for (const box of el.querySelectorAll(".plot")) box.plot.end()
  el.remove()
}

// sync makes the children of an element those of a list of [key, ...], each made
// once and brought up to date after that.
function sync(parent, list, create, update) {
  const had = new Map()
  for (const el of [...parent.children]) {
    if (el.key === undefined || had.has(el.key)) remove(el)
    else had.set(el.key, el)
  }
  let at = parent.firstChild
  for (const item of list) {
    let el = had.get(item[0])
    had.delete(item[0])
    if (!el) {
      el = create(item)
      el.key = item[0]
    }
    if (el === at) at = at.nextSibling
    else parent.insertBefore(el, at)
    update(el, item)
  }
  for (const el of had.values()) remove(el)
}

// rowsOf fills a table with a row for each of a list of [key, ...], or says that there
// are none.
export function rowsOf(body, list, none, create, update) {
  const columns = body.parentElement.querySelectorAll("th").length
  const empty = [Symbol.for("none")]
  sync(body, list.length > 0 ? list : [empty], (item) => {
    const tr = make("tr")
    if (item === empty) {
      tr.className = "quiet"
      tr.append(make("td", "", none))
      tr.firstChild.colSpan = columns
    } else create(tr)
    return tr
  }, (tr, item) => {
    if (item !== empty) update(tr, item)
  })
}

// rows fills a table with [key, [texts], class].
function rows(body, list, none) {
  rowsOf(body, list, none, (tr) => {
    for (let n = body.parentElement.querySelectorAll("th").length; n > 0; n--) tr.append(make("td"))
  }, (tr, [, texts, cls]) => {
    texts.forEach((t, i) => set(tr.children[i], t))
    if (tr.className !== (cls ?? "")) tr.className = cls ?? ""
  })
}

// pairs fills a list of terms with [name, value, class].
export function pairs(dl, list) {
  sync(dl, list, () => {
    const el = make("div")
    el.append(make("dt"), make("dd"))
    return el
  }, (el, [name, value, cls]) => {
    set(el.firstChild, name)
    set(el.lastChild, value)
    if (el.className !== (cls ?? "")) el.className = cls ?? ""
  })
}

// show writes everything; extra is how much older it has become, in nanoseconds.
export function show(s, extra) {
  set($("cluster"), s.cluster || "no cluster")
  set($("member"), s.health.name ? `seen by ${say.short(s.health.name)}${s.zone ? ` in ${s.zone}` : ""}` : "")
  $("member").title = s.health.name ?? ""
  document.title = say.plain(`${s.cluster || "no cluster"} – Murmuration`)
  const modes = { coordinated: ["good", "● coordinated"], degraded: ["warn", "▲ degraded"], alone: ["bad", "◇ alone"] }
  const [cls, words] = modes[s.health.mode] ?? ["none", s.health.mode]
  badge($("mode"), extra > 0 ? "none" : cls, words)
  $("watching").hidden = !s.endpoints.some((e) => e.shadow) && !s.health.shadow
  now(s, extra)
  facts(s, extra)
  services(s, extra)
  quotas(s, extra)
  decisions(s)
  incidents.list(s)
  rest(s, extra)
}

// now is what is wrong, the worst first.
function now(s, extra) {
  const h = s.health
  const found = (h.troubles ?? []).map((t) => [`trouble ${t.service}`, "bad", ...say.trouble(t)])
  const troubled = []
  for (const e of s.endpoints) {
    const [cls, words] = say.state(e)
    if (cls !== "good") troubled.push([e, cls, words])
  }
  for (const d of h.policy_drift ?? []) {
    if (d.own) found.push([`drift ${d.service}`, "warn", d.service, "≠ this member's policy differs from that of most replicas of its program"])
  }
  const rank = { operator: 0, bad: 1, warn: 2 }
  troubled.sort((a, b) => rank[a[1]] - rank[b[1]])
  if (h.split_suspected) found.push(["split", "bad", "✕ the network may be split", `${say.many(h.missing, "member")} missing; each side decides for itself`])
  if (h.mode !== "coordinated") found.push(["mode", "warn", h.mode === "alone" ? "◇ working alone" : "▲ degraded", h.reason])
  const clocks = say.clocks(h)
  if (clocks) found.push(["clocks", "warn", "▲ clocks differ", clocks])
  const shared = fates(troubled, s.endpoints)
  for (const [k, cls, who, words, members] of shared.slice(0, 12)) {
    found.push([k, cls, who, words, cause(members[0][0], s, extra), members.slice(members.length > 1 ? 0 : 1)])
  }
  if (shared.length > 12) found.push(["more", "warn", `and ${shared.length - 12} more`, "see below"])
  for (const a of s.active.filter((a) => a.blocked || a.endpoint !== a.endpoints[0]).slice(0, 12)) {
    found.push([`active ${a.service}`, a.blocked ? "bad" : "warn", a.service, a.blocked ? "✕ no failover" : `▲ ${a.endpoint} is active`, say.active(a)])
  }
  for (const q of s.queues.slice(0, 12)) {
    found.push([`queue ${q.service}`, "warn", q.service, "▲ calls are waiting", `${say.waiting(q)} Other members have their own queues.`])
  }
  for (const q of s.quotas.filter((q) => q.paused > extra).slice(0, 12)) {
    found.push([`quota ${q.name}`, "warn", q.name, `▲ the vendor wants no calls for ${say.span(q.paused - extra)}`])
  }
  watching(s, found)
  if (found.length === 0) {
    found.push(["none", "good", s.endpoints.length > 0 ? "● nothing is restricted" : "● no endpoint is in use", ""])
  }
  set($("told"), found.map(([, , head]) => head).join(", "))
  sync($("now"), found, () => {
    const li = make("li")
    li.append(make("b"), make("span", "what"), make("span", "cause"), make("details"))
    li.lastChild.append(make("summary", "", "each of them"), make("ul"))
    return li
  }, (li, [, cls, head, what, cause, members = []]) => {
    if (li.className !== cls) li.className = cls
    set(li.children[0], head)
    set(li.children[1], what)
    set(li.children[2], cause ?? "")
    li.children[3].hidden = members.length === 0
    sync(li.children[3].lastChild, members.map(([e, , words]) => [e.name, words]), () => make("li"), (el, [name, words]) => set(el, `${name}: ${words}`))
  })
}

// watching adds to what there is to say where this process is in shadow mode.
function watching(s, found) {
  const all = s.endpoints.filter((e) => e.shadow)
  const services = [...new Set(all.map((e) => e.service))]
  if (s.health.shadow) found.push(["shadow", "watch", "◌ shadow mode", s.health.shadow])
  else if (services.length > 0) found.push(["shadow", "watch", "◌ shadow mode", `this process follows local rules only for ${services.slice(0, 5).join(", ")}${services.length > 5 ? ` and ${services.length - 5} more` : ""}`])
  for (const e of all.filter((e) => e.shadow.phi < 1 || e.shadow.retries !== "all").slice(0, 12)) {
    found.push([`shadow ${key(e.service, e.name)}`, "watch", `${e.service} / ${e.name}`, say.would(e), "this process decides about its calls by itself"])
  }
}

// cause says who has decided, on what, and how long ago.
function cause(e, s, extra) {
  return [restriction(e, s, extra), say.because(e.because), e.avoided ? say.avoidance(e.avoided, extra) : ""].filter(Boolean).join("; ")
}

function restriction(e, s, extra) {
  const o = e.override ?? e.routing
  if (o?.revoked) return `the load comes back step by step after ${o.kind} by ${o.author}: ${o.reason}`
  if (o) return `${o.kind} by ${o.author} until ${say.clock(o.expires)}: ${o.reason}`
  if (e.surge) return "it suddenly wants to make several times as many calls as usual, and the service is strained"
  if (e.decided_by === "local") {
    if (e.breaker !== "closed" && e.last?.source === "local") {
      return `decided by this member alone ${say.span(say.since(e.last.at, s.at) + extra)} ago: ${say.why(e.last.evidence) || "its own attempts fail"}`
    }
    if (e.own_path_broken) return "only this member fails to reach it; its calls go elsewhere"
    if (e.pushback > extra) return "it has asked two members to be left alone, as by Retry-After; first tries go"
    return say.held(e)
  }
  if (e.classes && e.evidence?.state === "closed") return "critical-plus calls of another zone need the room"
  if (e.began) return `decided by ${say.decider(e.decided_by, e.evidence)} ${say.span(e.for + extra)} ago: ${say.why(e.began)}; confirmed ${say.span((e.age ?? 0) + extra)} ago`
  const changed = e.last && !e.avoided ? `; last changed ${say.span(say.since(e.last.at, s.at) + extra)} ago` : ""
  return `decided by ${say.decider(e.decided_by, e.evidence)} on evidence ${say.span((e.age ?? 0) + extra)} old: ${say.why(e.evidence)}${changed}`
}

function facts(s, extra) {
  const h = s.health
  pairs($("facts"), [
    ["Mode", h.reason + (h.since ? `, for ${say.span(say.since(h.since, s.at) + extra)}` : "")],
    ["Members", `${h.members}${h.missing > 0 ? `, ${h.missing} missing` : ""}`, h.missing > 0 ? "warn" : ""],
    ["Split", h.split_suspected ? "suspected" : "not suspected", h.split_suspected ? "bad" : ""],
    ["Coverage", say.share(h.coverage), h.coverage < 0.67 ? "warn" : ""],
    ["Verdict age p50 / p99", h.verdict_age_p99 > 0 ? `${say.span(h.verdict_age_p50 + extra)} / ${say.span(h.verdict_age_p99 + extra)}` : "none held", h.verdict_age_p99 > 15e9 ? "warn" : ""],
    ["Verdicts that disagree", String(h.disagree)],
    ["Own pace", h.trust < 1 ? `late by ${say.span(h.tick_delay)}: trusted ${say.share(h.trust)}` : "in time", h.trust < 1 ? "warn" : ""],
  ])
}

function services(s, extra) {
  const by = new Map()
  for (const e of s.endpoints) {
    if (!by.has(e.service)) by.set(e.service, [])
    by.get(e.service).push(e)
  }
  const notes = []
  if (s.endpoints_left_out > 0) notes.push(`${say.many(s.endpoints_left_out, "endpoint")} left out`)
  if (s.history_without > 0) notes.push(`${say.many(s.history_without, "endpoint")} without history`)
  set($("endpoints-note"), notes.join(", "))
  if (by.size === 0) {
    sync($("services"), [[Symbol.for("none")]], () => make("p", "quiet", "No service is in use."), () => {})
    return
  }
  const budgets = new Map(s.budgets.map((b) => [b.service, b]))
  const queues = new Map(s.queues.map((q) => [q.service, q]))
  const open = by.size <= 12
  sync($("services"), [...by], (item) => {
    const d = make("details", "service")
    d.open = open
    d.append(make("summary"), make("p", "queue"), make("p", "active"), make("div", "cards"))
    d.firstChild.append(make("b", "", item[0]), make("span", "quiet"))
    return d
  }, (d, [name, list]) => {
    const bad = list.filter((e) => say.state(e)[0] !== "good").length
    const b = budgets.get(name)
    const q = queues.get(name)
    set(d.children[1], q ? say.waiting(q) : "").hidden = !q
    const a = s.active.find((a) => a.service === name)
    set(d.children[2], a ? say.active(a) : "").hidden = !a
    set(d.firstChild.lastChild, [a ? `${a.endpoint} is active` : say.many(list.length, "endpoint"), bad > 0 ? `${bad} not as usual` : "", q ? `${say.many(q.waiting, "call")} waiting` : "", b ? `${b.tokens.toFixed(1)} retry tokens` : ""].filter(Boolean).join(", "))
    const many = list.length > mostCards
    d.lastChild.className = many ? "cards many" : "cards"
    sync(d.lastChild, many ? sorted(list, s) : list.map((e) => [e.name, e, card, update]), ([, e, create]) => create(e), (el, [, e, , renew]) => renew(el, e, s, extra))
  })
}

const mostCards = 3 // of a service with more endpoints, which have a line each that opens
const newsFor = 60e9 // how long an endpoint stays among the first once it is as usual again
const news = new Map() // when there was last something to say of an endpoint

// sorted puts those endpoints first of which there is something to say.
function sorted(list, s) {
  const rank = { operator: 0, bad: 1, warn: 2 }
  const ranked = list.map((e) => {
    const k = key(e.service, e.name)
    const is = rank[say.state(e)[0]]
    if (is !== undefined) news.set(k, s.at)
    else if (news.has(k) && say.since(news.get(k), s.at) > newsFor) news.delete(k)
    return [is ?? (news.has(k) ? 3 : 4), e]
  })
  ranked.sort((a, b) => a[0] - b[0])
  const few = ranked.filter(([is]) => is < 4).length <= mostCards // more of them share a fate, which stands above
  return ranked.map(([is, e]) => is < 4 && few ? [`card ${e.name}`, e, card, update] : [`line ${e.name}`, e, line, renewLine])
}

// line makes a line about an endpoint that opens to its card.
function line(e) {
  const el = make("details", "line")
  el.append(make("summary"))
  el.firstChild.append(make("b", "", e.name), make("span"))
  el.addEventListener("toggle", () => renewLine(el, ...el.shown))
  return el
}

function renewLine(el, e, s, extra) {
  el.shown = [e, s, extra]
  const [cls, words] = say.state(e)
  const text = el.firstChild.lastChild
  if (text.className !== cls) text.className = cls
  const load = e.load ? `${say.number(e.load.wanted)} first tries/s` : ""
  const speed = e.speed ? `answers take ${say.speed(e)}` : ""
  set(text, [[cls === "good" && load ? "●" : words, load].filter(Boolean).join(cls === "good" ? " " : ", "), speed].filter(Boolean).join("; "))
  if (!el.open) return
  if (el.children.length === 1) el.append(card(e))
  update(el.lastChild, e, s, extra)
}

function card(e) {
  const el = make("article", "card")
  const head = make("h3", "", e.name)
  const say = make("div", "say")
  const meter = make("div", "meter")
  meter.setAttribute("role", "meter")
  meter.setAttribute("aria-valuemin", 0)
  meter.setAttribute("aria-valuemax", 1)
  meter.setAttribute("aria-label", `share of first tries that ${e.name} is sent`)
  meter.append(make("div"))
  say.append(head, make("p", "badge none"), meter, make("p", "cause"), make("dl"), make("ul", "stewards"), make("p", "badge watch"))
  const k = key(e.service, e.name)
  const dimmer = new Plot(k, "dimmer", `first tries let through to ${e.name}`)
  const load = new Plot(k, "load", `load of ${e.name}`)
  el.append(say, dimmer.figure, load.figure)
  return el
}

function update(el, e, s, extra) {
  const [, state, meter, text, dl, stewards, would] = el.firstChild.children
  would.hidden = !e.shadow
  set(would, say.would(e))
  badge(state, ...say.state(e))
  const through = say.through(e)
  meter.setAttribute("aria-valuenow", through)
  meter.className = `meter ${through < 0.5 ? "bad" : through < 1 ? "warn" : "good"}`
  meter.firstChild.style.width = `${through * 100}%`
  set(text, cause(e, s, extra) || (e.last ? `since ${say.clock(e.last.at)}` : "as ever since this member started"))
  const of = Math.min(Math.max(s.health.members, 1), 3)
  pairs(dl, [
    ["Let through", e.breaker === "half-open" ? "a probe" : say.share(through)],
    ...(e.classes ? [["By class", say.classes(e.classes)]] : []),
    ["Answers take", say.speed(e), say.slower(e) ? "warn" : ""],
    ["Calls under way", say.underway(e)],
    ["Why", e.reason, e.reason === "well" ? "" : "warn"],
    ["Decided by", e.decided_by === "local" ? "local rules" : e.decided_by],
    ["Fresh stewards", `${e.fresh} of ${of}`, e.fresh < Math.min(of, 2) ? "warn" : ""],
    ["Takes diverted", e.spill > 0 ? "yes" : "no"],
    ["Own path", e.own_path_broken ? "broken" : "no fault known", e.own_path_broken ? "bad" : ""],
    ["Retries", say.retries(e), say.retries(e) === "off" ? "warn" : ""],
    ["Retry-After", say.pushback(e, extra), e.pushback > extra ? "warn" : ""],
    ["Retries/s", e.load ? say.number(e.load.retries) : "–"],
  ])
  sync(stewards, e.verdicts.map((v) => [v.steward, v]), () => make("li"), (li, [, v]) => {
    const told = e.shadow ?? e
    const apart = v.fresh && !e.override && (v.phi < 1 !== told.phi < 1 || v.retries !== told.retries)
    set(li, `${apart ? "≠ " : ""}${say.short(v.steward)} says ${say.order(v)}, ${say.span(v.age + extra)} ago${v.fresh ? "" : ": too old to count"}`)
    const cls = !v.fresh ? "quiet" : apart ? "apart" : ""
    if (li.className !== cls) li.className = cls
  })
}

function quotas(s, extra) {
  $("quotas-section").hidden = s.quotas.length === 0
  rows($("quotas"), s.quotas.map((q) => [q.name, say.quota(q, extra), q.paused > extra ? "bad" : q.limit > 0 && q.needed > q.limit ? "warn" : ""]), "None.")
}

let told = "" // what the log shows

function decisions(s) {
  const filter = $("filter")
  const picked = filter.value
  const services = [...new Set([picked, ...s.endpoints.map((e) => e.service), ...s.decisions.map((d) => d.service)])].filter(Boolean).sort()
  sync(filter, ["", ...services].map((n) => [n]), ([n]) => {
    const o = make("option", "", n || "all")
    o.value = n
    return o
  }, () => {})
  const list = s.decisions.filter((d) => !picked || d.service === picked)
  const version = JSON.stringify([picked, list.length, list[0]?.at, list[0]?.endpoint])
  if (version === told) return
  told = version
  if (!picked) {
    write(list)
    return
  }
  fetch(`api/v1/decisions?service=${encodeURIComponent(picked)}`).then((r) => r.json()).then((all) => {
    if (filter.value === picked) write(all)
  }).catch(() => write(list))
}

// ceased reports whether a decision says no more than that the one before is over.
function ceased(d) {
  return !d.avoided && d.source === "local" && d.state === "closed"
}

function write(list) {
  const nth = new Map() // two may be made at one instant
  rows($("decisions"), list.map((d) => {
    const k = JSON.stringify([d.at, d.service, d.endpoint, d.phi, d.retries])
    nth.set(k, (nth.get(k) ?? 0) + 1)
    const age = d.age >= 1e8 ? `, ${say.span(d.age)} old then` : ""
    return [k + nth.get(k), [say.clock(d.at), `${d.service} / ${d.endpoint}`, say.decided(d), (ceased(d) ? "local rules again" : say.decider(d.avoided?.source ?? d.source, d.evidence)) + age, say.reason(d)],
      d.avoided?.share > 0 ? "warn" : d.phi < 0.5 ? "bad" : d.phi < 1 || d.retries !== "all" ? "warn" : "good"]
  }), "None so far.")
}

function rest(s, extra) {
  const h = s.health
  overrides.list(s)
  const apart = h.disagreements ?? []
  rows($("apart"), apart.map((d) => [JSON.stringify([d.service, d.endpoint, d.steward]), [`${d.service} / ${d.endpoint}`, say.short(d.steward), say.order(d.says), say.order(d.in_force)], "warn"]), "Nobody.")
  rows($("drift"), (h.policy_drift ?? []).map((d) => [JSON.stringify([d.service, d.program]), [d.service, d.program ?? "", d.own ? "this member" : say.others(d), d.policy, d.own_policy ?? ""], "warn"]), "None.")
  const n = (x) => x.toFixed(1)
  const fleet = (f) => f ? [f.retry_rate, f.deny_rate, f.lend_rate, f.tokens].map(n) : Array(4).fill("–")
  rows($("budgets"), s.budgets.map((b) => [b.service, [b.service, ...fleet(b.fleet), n(b.tokens), n(b.earned), n(b.minted), n(b.lent), n(b.borrowed), n(b.spent), n(b.burned), String(b.burns)], b.tokens < 0 || b.fleet?.deny_rate >= 1 ? "warn" : ""]), "No budget takes part in the cluster.")
  set($("members-note"), `${h.members}${s.members_left_out > 0 ? `, ${s.members_left_out} left out` : ""}`)
  rows($("members"), s.members.map((m) => [m.name, [m.name, m.program ?? "", m.addr, m.zone ?? "", m.self ? "this member" : say.heard(m, s.at, extra), m.self ? say.share(h.trust) : m.trust === undefined ? "–" : say.share(m.trust)], m.self ? "self" : ""]), "None.")
  const counts = {
    "packets not decrypted": h.decrypt_failures, "packets of other clusters": h.label_mismatches, "send errors": h.send_errors,
    "ticks over 100 ms late": h.late_ticks, "ticks lost": h.lost_ticks,
  }
  for (const [k, v] of Object.entries(h.malformed ?? {})) counts[`malformed: ${k}`] = v
  for (const [k, v] of Object.entries(h.dropped ?? {})) counts[`dropped: ${k}`] = v
  for (const [k, v] of Object.entries(h.overrides_refused ?? {})) counts[`overrides refused: ${k}`] = v
  const some = Object.entries(counts).filter(([, v]) => v > 0).map(([k, v]) => [k, v.toLocaleString("en")])
  pairs($("refused"), some.length > 0 ? some : [["nothing", "0"]])
}
