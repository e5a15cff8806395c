// The log of this member's decisions.

import { $, make, rows, sync } from "./dom.js"
import * as say from "./words.js"

let shown = "" // identifies the rows in the table

export function list(s) {
  const filter = $("filter")
  const picked = filter.value
  const services = [...new Set([picked, ...s.endpoints.map((e) => e.service), ...s.decisions.map((d) => d.service)])].filter(Boolean).sort()
  sync(filter, ["", ...services].map((n) => [n]), ([n]) => {
    const o = make("option", "", n || "all")
    o.value = n
    return o
  }, () => {})
  const recent = s.decisions.filter((d) => !picked || d.service === picked)
  const version = JSON.stringify([picked, recent.length, recent[0]?.at, recent[0]?.endpoint])
  if (version === shown) return
  shown = version
  if (!picked) {
    write(recent)
    return
  }
  fetch(`api/v1/decisions?service=${encodeURIComponent(picked)}`).then((r) => r.json()).then((all) => {
    if (filter.value === picked) write(all)
  }).catch(() => write(recent))
}

// ceased reports whether a decision only ends the previous restriction.
function ceased(d) {
  return !d.avoided && d.source === "local" && d.state === "closed"
}

// source returns who made a decision. The shared breaker is always opened by the cluster.
function source(d) {
  return d.avoided?.source ?? (d.shared_breaker ? "cluster" : d.source)
}

function write(decisions) {
  const nth = new Map() // two decisions may have the same time
  rows($("decisions"), decisions.map((d) => {
    const k = JSON.stringify([d.at, d.service, d.endpoint, d.phi, d.retries])
    nth.set(k, (nth.get(k) ?? 0) + 1)
    const age = d.age >= 1e8 ? `, on evidence ${say.span(d.age)} old` : ""
    return [k + nth.get(k), [say.clock(d.at), `${d.service} / ${d.endpoint}`, say.decided(d), (ceased(d) ? "–" : say.decider(source(d))) + age, say.reason(d)],
      d.avoided?.share > 0 ? "warn" : d.phi < 1 || d.retries !== "all" ? "warn" : ""]
  }), "None yet.")
}
