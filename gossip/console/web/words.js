// How values are said. Durations come in nanoseconds.

export function span(ns) {
  const s = ns / 1e9
  if (s > 0 && s < 0.001) return "under 1 ms"
  if (s < 0.995) return `${Math.round(s * 1000)} ms`
  if (s < 9.95) return `${s.toFixed(1)} s`
  if (s < 120) return `${Math.round(s)} s`
  if (s < 7200) return `${Math.round(s / 60)} min`
  return `${Math.round(s / 3600)} h`
}

export function share(x) {
  const p = x * 100
  if (p > 0 && p < 0.1) return "under 0.1 %"
  return p < 10 && p % 1 !== 0 ? `${p.toFixed(1)} %` : `${p < 100 ? Math.min(Math.round(p), 99) : 100} %`
}

export function number(x) {
  if (x === 0) return "0"
  return Math.abs(x) < 10 ? x.toFixed(1) : Math.round(x).toLocaleString("en")
}

export function many(n, one, more = `${one}s`) {
  return `${n} ${n === 1 ? one : more}`
}

// plain replaces the marks that turn the direction of a text: one in a name would turn what stands behind it.
export function plain(text) {
  return String(text).replace(/[\u061c\u200e\u200f\u202a-\u202e\u2066-\u2069]/g, "\ufffd")
}

// short leaves out most of the random part of a member's name.
export function short(name) {
  return name.replace(/-([0-9a-f]{4})[0-9a-f]{12}$/, "-$1…")
}

export function clock(iso) {
  const t = new Date(iso)
  return t.toLocaleTimeString("en-GB")
}

// since is the time from one of the server's instants to another, in nanoseconds.
export function since(iso, at) {
  return Math.max(new Date(at) - new Date(iso), 0) * 1e6
}

// rate says how much of a quota is meant: a second, minute or hour, so that it is not a small fraction.
function rate(x, held) {
  if (held) return number(x)
  if (x === 0 || x >= 1) return `${number(x)}/s`
  return x * 60 >= 1 ? `${number(x * 60)}/min` : `${number(x * 3600)}/h`
}

const quotaDeciders = { itself: "this member", stewards: "the cluster", part: "this member, cut off" }

// quota says what the page has in the row of a quota.
export function quota(q, extra) {
  const known = q.limit > 0
  const limit = known ? `${rate(q.limit, q.held)}${q.held ? " at a time" : ""}${q.learned ? ", learned" : ""}` : "not known yet"
  const level = q.paused > extra ? `nothing for ${span(q.paused - extra)}` : known ? rate(q.level, q.held) : "–"
  return [
    q.name, limit, rate(q.needed, q.held), rate(q.others, q.held), level, rate(q.wanted, q.held),
    ...[q.waiting, q.used, q.refused, q.waited, q.denied].map((n) => Math.round(n).toLocaleString("en")), quotaDeciders[q.decided_by] ?? q.decided_by,
  ]
}

const waitReasons = {
  unavailable: "the service is unavailable",
  concurrency_limit: "the concurrency limit is reached",
  traffic_spike: "this member is throttling a traffic spike",
  throttled: "the server is rejecting requests",
  dependency: "a dependency of the service is unavailable",
}

// active says which endpoint of an active/passive group gets the calls, since when, and why.
export function active(a) {
  const why = {
    failure: `${a.previous} was down`, failback: "it ranks higher and its health checks pass", override: "an override requires it",
    unknown_endpoint: `${a.previous} is not in this member's configuration`,
  }[a.reason]
  const who = { cluster: "the cluster", operator: "an operator" }[a.source] ?? "one process"
  const blocked = {
    own_path: "other members reach it, so this member's own network path is broken",
    unconfirmed: "no other member has confirmed the outage yet",
    no_standby: "the other endpoints are down, drained, or have just failed",
    no_majority: "this member does not reach a majority of the fleet",
    pinned: "an operator has pinned it",
  }[a.blocked] ?? a.blocked
  return [
    why ? `All calls go to ${a.endpoint} since ${clock(a.since)}, because ${why} (decided by ${who}, epoch ${a.epoch}).` : `All calls go to ${a.endpoint}.`,
    a.endpoints.length > 1 ? `Passive: ${a.endpoints.filter((e) => e !== a.endpoint).join(", ")}.` : "",
    blocked ? `Calls fail, but there is no switch: ${blocked}.` : a.pinned ? "An operator has pinned it." : "",
  ].filter(Boolean).join(" ")
}

// waiting says how many calls are in this member's queue for a service, why, and for how long.
export function waiting(q) {
  const reason = waitReasons[q.reason] ? ` because ${waitReasons[q.reason]}` : ""
  const [calls, oldest] = q.waiting === 1 ? ["1 call is", "It"] : [`${q.waiting.toLocaleString("en")} calls are`, "The oldest"]
  return `${calls} waiting in this member's queue${reason}. ${oldest} has waited ${span(q.longest_wait)}.`
}

const retryWords = { all: "", ratio: "only earned retries", none: "no retries" }

// order says what an opinion has done about an endpoint.
export function order(o) {
  const retries = retryWords[o.retries] ?? o.retries
  if (o.phi === 0) return "nothing goes"
  if (o.phi < 1) return `dimmed to ${share(o.phi)}${retries ? `, ${retries}` : ""}`
  return retries || "everything may go"
}

// classes says how much of each class of first tries may go, if that differs.
export function classes(c) {
  return c ? `critical-plus ${share(c.critical_plus)}, critical ${share(c.critical)}, sheddable-plus ${share(c.sheddable_plus)}, sheddable ${share(c.sheddable)}` : ""
}

// byClass says how many of the calls that were refused were of other classes than critical.
export function byClass(c) {
  if (!c) return ""
  const parts = [[c.sheddable, "sheddable"], [c.sheddable_plus, "sheddable-plus"], [c.critical_plus, "critical-plus"]].filter(([n]) => n > 0)
  return parts.map(([n, name]) => `${n.toLocaleString("en")} ${name}`).join(", ")
}

export function why(e) {
  if (!e) return ""
  const parts = []
  if (e.outcomes > 0) {
    const silent = e.failures > 0 && e.silent >= 0.9 * e.failures
    parts.push(`${e.failures} of ${many(e.outcomes, "attempt")} ${silent ? "got no answer in time" : `failed${e.window > 0 ? ` within ${span(e.window)}` : ""}`}`)
  }
  if (e.reporters > 0) parts.push(`seen by ${many(e.reporters, "member")}`)
  if (e.latency > 0 && e.baseline > 0 && e.latency > 1.5 * e.baseline) {
    parts.push(`successes take ${span(e.latency)}, usually ${span(e.baseline)}`)
  }
  if (e.demand > 0) parts.push(`${number(e.demand)} first tries/s wanted`)
  return parts.join("; ")
}

// speed says how long an endpoint takes, beside what it usually takes. Nothing is known of the former where nothing succeeds.
export function speed(e) {
  if (!(e.speed?.usually > 0)) return "not known yet"
  return `${e.speed.lately > 0 ? `${span(e.speed.lately)}, ` : ""}usually ${span(e.speed.usually)}`
}

export function slower(e) {
  return e.speed?.usually > 0 && e.speed.lately > 1.5 * e.speed.usually
}

// clocks says that this member's clock is so far off that operators' orders suffer, or nothing.
export function clocks(health) {
  const behind = health.clock_behind ?? 0
  if (Math.abs(behind) <= 30e9) return ""
  return `the clock of this member's host is ${span(Math.abs(behind))} ${behind > 0 ? "behind" : "ahead of"} those of most others, so it may refuse operators' orders, or end them too early or too late`
}

export function decider(source, evidence) {
  switch (source) {
    case "cluster": return evidence?.steward ? `the cluster (steward ${short(evidence.steward)})` : "the cluster"
    case "operator": return "an operator"
  }
  return "this member alone"
}

// through is the share of first tries that may go to an endpoint, whoever decides: the own
// breaker lets nothing but a probe go unless it is closed.
export function through(e) {
  return e.breaker === "closed" ? e.phi : 0
}

// retries says which retries may go to an endpoint.
export function retries(e) {
  if (through(e) === 0) return "off"
  return { all: "allowed", ratio: "only earned", none: "off" }[e.retries] ?? e.retries
}

// underway says how many calls this member has under way to an endpoint, and how many it may have.
export function underway(e) {
  return e.window > 0 ? `${e.under_way} of at most ${e.window}` : `${e.under_way}, no limit`
}

// held says why this member holds back calls, or nothing if it does not.
export function held(e) {
  if (!e.reason || e.reason === "well") return ""
  return `${e.reason}${e.window > 0 ? `, so this member has at most ${many(e.window, "call")} under way` : ""}`
}

const faults = {
  fails: ["it fails", "its attempts fail and theirs do not"],
  hangs: ["it hangs", "attempts pile up there without an answer"],
  slow: ["it is slow", "it takes several times as long as they do"],
}

// avoided says in short that first tries avoid an endpoint, and what is wrong with it.
export function avoided(a) {
  return `avoided: ${faults[a.fault]?.[0] ?? "others do much better"}`
}

// avoidance says since when first tries avoid an endpoint, why, and by whose evidence; extra is how much
// older that has become.
export function avoidance(a, extra) {
  const found = [`found by ${decider(a.source, a.evidence)}`, why(a.evidence)].filter(Boolean).join(": ")
  return `${share(a.share)} of its first tries have gone to other endpoints for ${span(a.age + extra)}, because ${faults[a.fault]?.[1] ?? "they do much better"}; ${found}`
}

// part says how much of its part of the first tries an endpoint gets.
export function part(e) {
  return `gets ${share(e.part)} of its part: it has more to do`
}

// pushback says how long retries wait, as an endpoint has asked; extra is how much older
// that has become.
export function pushback(e, extra) {
  return e.pushback > extra ? `retries wait ${span(e.pushback - extra)}` : "none"
}

// blames reports whether so many failed answers name the same service that people should know.
export function blames(e) {
  const b = e.because
  return Boolean(b?.services) && b.named >= 5 && b.named >= 0.8 * b.answered
}

// trouble is what the log says of a service whose calls fail: [the service, the rest of it].
export function trouble(t) {
  return [t.service, `✕ ${t.says.startsWith(`${t.service} `) ? t.says.slice(t.service.length + 1) : t.says}`]
}

// because says what most failed answers name.
export function because(b) {
  if (!b) return ""
  return `${b.named} of ${many(b.answered, "failed answer")} say that ${b.services ? `its call to ${b.services} failed` : "none of its own calls failed"}`
}

// state is what there is to say of an endpoint first: [class, words].
export function state(e) {
  const retries = retryWords[e.retries]
  const is = { phi: through(e), retries: e.retries }
  if (e.override) return ["operator", `◆ ${e.override.kind}: ${order(is)}`]
  if (e.routing) return ["operator", `◆ ${e.routing.kind}${is.phi < 1 ? `, ${order(is)}` : ""}`]
  if (e.surge) return ["bad", `▲ this member surges: ${share(e.surge)} of its calls go`]
  if (e.phi < 1) return [e.phi < 0.5 ? "bad" : "warn", `▼ ${order(e)}`]
  if (e.breaker === "open") return ["bad", "■ own breaker open"]
  if (e.breaker === "half-open") return ["warn", "◪ own breaker half-open"]
  if (e.own_path_broken) return ["warn", "✂ own path broken"]
  if (e.breaker && e.breaker !== "closed") return ["warn", `◪ own breaker ${e.breaker}`]
  if (e.avoided) return ["warn", `⤳ ${avoided(e.avoided)}`]
  if (retries) return ["warn", `▽ ${retries}`]
  if (e.pushback > 0) return ["warn", "▽ retries wait"]
  if (blames(e)) return ["warn", `↳ its calls to ${e.because.services} fail`]
  return ["good", e.part ? `● ${part(e)}` : "● everything may go"]
}

// would says what the cluster would have done about an endpoint where this process is in shadow mode.
export function would(e) {
  if (!e.shadow) return ""
  const { phi, retries } = e.shadow
  return phi < 1 || retries !== "all" ? `◌ the cluster would say: ${order(e.shadow)}` : "◌ the cluster would let everything go"
}

// obeyed reports whether this member obeys an order: one of a kind that it does not know has
// a number for a name.
export function obeyed(o) {
  return Boolean(o.name) || !o.kind.startsWith("kind-")
}

// kind says what is ordered.
export function kind(o) {
  return obeyed(o) ? o.name ?? o.kind : `${o.kind}, not obeyed by this member`
}

// allServices is the service of an order that covers all of them.
export const allServices = "*"

// scope says what an order is about.
export function scope(o) {
  if (o.service === allServices && !o.endpoint) return "all services"
  return o.endpoint ? `${o.service} / ${o.endpoint}` : `${o.service}, all of it`
}

// heard says when a member was heard last.
export function heard(m, at, extra) {
  return m.heard ? `${span(since(m.heard, at) + extra)} ago` : "has had nothing to say"
}

// others says which members' policies differ from that of most.
export function others(d) {
  const named = (d.odd ?? []).map(short).join(", ")
  return `${many(d.members, "member")}${named ? `: ${named}` : ""}`
}

// reason says why a decision was made.
export function reason(d) {
  if (d.avoided?.share === 0) return `after ${span(d.avoided.age)}`
  const o = d.override ?? d.routing
  return o ? `${o.kind} by ${o.author}: ${o.reason}` : why(d.evidence)
}

// decided says what a decision has done.
export function decided(d) {
  if (d.avoided) return d.avoided.share > 0 ? avoided(d.avoided) : "not avoided any more"
  if (d.source === "local" && d.state !== "closed" && d.state !== "dimmed") return `own breaker ${d.state}`
  return order(d)
}

// moment is a time of day with its date.
export function moment(iso) {
  return `${new Date(iso).toLocaleDateString("en-GB", { day: "numeric", month: "short" })} ${clock(iso)}`
}

// itself reports whether a member has found an incident by what its own calls showed, and not by its breaker.
const itself = (r) => r.found_by === "local" && (r.decided ? !(r.breaker_open > 0) : Boolean(r.evidence?.state))

// finder says who restricted an endpoint first.
export function finder(r) {
  return { cluster: "the cluster", operator: "an operator" }[r.found_by] ?? (itself(r) ? "the member itself" : "own breaker")
}

// worst says how far an incident restricted its endpoint.
export function worst(r) {
  if (r.lowest_phi === 1 && r.avoided > 0) return avoided(r)
  if (r.lowest_phi < 1 || r.retries !== "all") return order({ phi: r.lowest_phi, retries: r.retries })
  return r.breaker_open > 0 ? "own breaker open" : "–"
}

// refused says how many calls were refused in an incident, or would have been.
export function refused(r) {
  const would = r.would ? r.would.refuse.ok + r.would.refuse.failed : 0
  const of = (c) => (byClass(c) ? ` (${byClass(c)})` : "")
  if (!r.shadow) return r.calls.refused.toLocaleString("en") + of(r.calls.by_class)
  return `${r.calls.refused > 0 ? `${r.calls.refused.toLocaleString("en")}, and ` : ""}${would.toLocaleString("en")}${of(r.would?.by_class)} would have been`
}

// lasted says how long an incident took.
export function lasted(r) {
  return span(since(r.began, r.ended)) + (r.cut ? ", or longer" : "")
}

// story tells what happened in an incident, as this member or another one has seen it.
export function story(r) {
  const n = (x) => x.toLocaleString("en")
  const c = r.calls
  const told = []
  const grounds = why(r.evidence)
  if (r.override) told.push(`An operator's order was in force: ${r.override}.`)
  if (itself(r)) told.push(r.decided ? "The member restricted calls by itself first." : `The member decided by itself${grounds && ` because of this: ${grounds}`}.`)
  else if (r.found_by === "local") told.push(`The member's own breaker opened first${grounds && !r.decided ? `: ${grounds}` : ""}.`)
  if (r.decided && grounds) told.push(`The cluster decided because of this: ${grounds}.`)
  if (r.avoided > 0) told.push(`First tries avoided it for ${span(r.avoided)}, because ${faults[r.fault]?.[1] ?? "others do much better"}.`)
  told.push(`Callers wanted to make ${many(c.wanted, "call")}, of which ${n(c.refused)} were refused${byClass(c.by_class) ? `: ${byClass(c.by_class)}` : ""}. The endpoint got ${many(c.attempts, "attempt")}, and ${n(c.failed)} of them failed.`)
  const [most] = r.because ?? []
  if (most) told.push(`Of ${many(r.because.reduce((sum, b) => sum + b.answers, 0), "failed answer")} that tell whose call failed, ${n(most.answers)} said that ${most.services ? `its call to ${most.services.join(" > ")} had failed` : "none of its own calls had failed"}.`)
  if (r.shadow) {
    const w = r.would ?? { refuse: { ok: 0, failed: 0 }, hold: { ok: 0, failed: 0 } }
    const all = w.refuse.ok + w.refuse.failed
    told.push(`The member was in shadow mode. The cluster would have refused ${many(all, "call")}${all > 0 ? `: ${n(w.refuse.failed)} of them failed anyway, and ${n(w.refuse.ok)} succeeded` : ""}.`)
  }
  return told.join(" ")
}
