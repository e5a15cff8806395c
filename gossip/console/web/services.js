// The list of services: one line for each, which opens to its endpoints and their plots.

import { $, badge, classify, make, pairs, set, sync } from "./dom.js"
import { key, Plot } from "./plots.js"
import * as status from "./status.js"
import * as say from "./words.js"

const maxCards = 3 // a service with more endpoints has a line for each, which opens to its card
const stayFirstFor = 60e9 // how long a recovered endpoint stays at the top of the list
const lastAffected = new Map() // by key of an endpoint: when it was last unhealthy or restricted

$("columns").append(...status.columns.map((name) => make("span", "", name)))

// list shows the result of status.services. extra is the age of the snapshot s.
export function list(all, s, extra) {
  const notes = []
  if (s.endpoints_left_out > 0) notes.push(`${say.many(s.endpoints_left_out, "endpoint")} left out`)
  if (s.history_without > 0) notes.push(`${say.many(s.history_without, "endpoint")} without history`)
  set($("endpoints-note"), notes.length > 0 ? `(${notes.join(", ")})` : "")
  for (const [k, at] of lastAffected) {
    if (say.since(at, s.at) > stayFirstFor) lastAffected.delete(k)
  }
  for (const e of all.flatMap((v) => v.affected)) lastAffected.set(key(e.service, e.name), s.at)
  sync($("services"), all.map((v) => [v.name, v]), service, (el, [, v]) => updateService(el, v, s, extra))
}

function service() {
  const el = make("details", "service")
  const row = make("summary", "row")
  row.append(make("span", "name"), make("span"), ...status.columns.slice(2).map((label) => {
    const cell = make("span")
    cell.dataset.label = label // shown on narrow screens, which have no header
    return cell
  }))
  el.append(row, make("div", "about"), make("div", "cards"))
  el.addEventListener("toggle", () => updateService(el, ...el.shown))
  return el
}

function updateService(el, v, s, extra) {
  el.shown = [v, s, extra]
  const [row, about, cards] = el.children
  const tone = extra > 0 ? "none" : v.tone // stale data must not look healthy
  status.row(v).forEach(([text, marked], i) => {
    const cell = set(row.children[i], text)
    if (i === 1) classify(cell, `badge ${tone}`)
    if (i > 1) classify(cell, marked ? `marked ${tone === "good" ? "warn" : tone}` : "")
  })
  if (!el.open) return
  const paragraphs = [`${v.status.summary}. ${status.calls(v.status)}`, v.queue && say.waiting(v.queue), v.active && say.active(v.active, v.overrideEnded), v.trouble && `Log: ${v.trouble.says}`]
  sync(about, paragraphs.filter(Boolean).map((text, i) => [i, text]), () => make("p"), (p, [, text]) => set(p, text))
  classify(cards, v.endpoints.length > maxCards ? "cards many" : "cards")
  sync(cards, arranged(v), ([, e, create]) => create(e), (child, [, e, , update]) => update(child, e, v, s, extra))
}

// arranged returns [key, endpoint, create, update] for each endpoint. In a long list the affected
// ones come first, and get a card if they are few.
function arranged(v) {
  const asCard = (e) => [`card ${e.name}`, e, card, updateCard]
  const asLine = (e) => [`line ${e.name}`, e, line, updateLine]
  if (v.endpoints.length <= maxCards) return v.endpoints.map(asCard)
  const notable = (e) => lastAffected.has(key(e.service, e.name))
  const first = [...v.affected, ...v.endpoints.filter((e) => notable(e) && !v.affected.includes(e))]
  return [...first.map(first.length <= maxCards ? asCard : asLine), ...v.endpoints.filter((e) => !notable(e)).map(asLine)]
}

function line(e) {
  const el = make("details", "line")
  el.append(make("summary"))
  el.firstChild.append(make("b", "", e.name), make("span"))
  el.addEventListener("toggle", () => updateLine(el, ...el.shown))
  return el
}

function updateLine(el, e, v, s, extra) {
  el.shown = [e, v, s, extra]
  const parts = [say.condition(e) || "healthy", e.load && `${say.number(e.load.wanted)} calls/s`, e.speed?.lately > 0 && say.span(e.speed.lately)]
  set(el.firstChild.lastChild, parts.filter(Boolean).join(", "))
  if (!el.open) return
  if (el.children.length === 1) el.append(card(e))
  updateCard(el.lastChild, e, v, s, extra)
}

function card(e) {
  const el = make("article", "card")
  const facts = make("div", "say")
  facts.append(make("h3", "", e.name), make("p"), make("p", "cause"), make("dl"), make("p", "badge watch"))
  const k = key(e.service, e.name)
  el.append(facts, new Plot(k, "admitted", `admit ratio of ${e.name}`).figure, new Plot(k, "load", `attempts per second at ${e.name}`).figure, make("ul", "verdicts"))
  return el
}

function updateCard(el, e, v, s, extra) {
  const [, condition, cause, facts, would] = el.firstChild.children
  badge(condition, extra > 0 ? "none" : status.endpointTone(e, v), say.condition(e) || "healthy")
  set(cause, say.explanation(e, s.at, extra))
  set(would, say.would(e)).hidden = !e.shadow
  const aggregators = Math.min(Math.max(s.health.members, 1), 3)
  const warnIf = (unusual) => (unusual ? "warn" : "")
  pairs(facts, [
    ["Breaker", say.breaker(e), warnIf(say.breakerState(e) !== "closed")],
    ["Admit ratio", e.state === "half-open" || e.shared_breaker ? "probes only" : say.share(say.admitted(e))],
    ["Retries", say.retries(e), warnIf(e.retries !== "all")],
    ["Latency", say.latency(e), warnIf(say.slower(e))],
    ["In flight", say.inFlight(e)],
    ["Retries/s", e.load ? say.number(e.load.retries) : "–"],
    ["Fleet calls/s", e.load?.demand > 0 ? say.number(e.load.demand) : "–"],
    ["Accepts spillover", e.spill > 0 ? "yes" : "no"],
    ["Fresh verdicts", `${e.fresh} of ${aggregators}`, warnIf(e.fresh < Math.min(aggregators, 2))],
    ...(e.classes ? [["Admit ratio by class", say.classes(e.classes)]] : []),
    ...(e.part ? [["Weight", `${say.share(e.part)}, lowered for load`]] : []),
    ...(e.pushback > extra ? [["Retry-After", say.pushback(e, extra), "warn"]] : []),
  ])
  const disagreeing = (s.health.disagreements ?? []).filter((d) => d.service === e.service && d.endpoint === e.name).map((d) => d.steward)
  sync(el.lastChild, e.verdicts.map((x) => [x.steward, x]), () => make("li"), (li, [, x]) => {
    const disagrees = disagreeing.includes(x.steward)
    const remark = !x.fresh ? " (expired)" : disagrees ? " (disagrees with the others)" : ""
    set(li, `Aggregator ${say.short(x.steward)} advises: ${say.opinion(x)}, ${say.span(x.age + extra)} ago${remark}`)
    classify(li, disagrees ? "apart" : "quiet")
  })
}
