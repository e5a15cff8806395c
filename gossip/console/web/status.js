// Turns a snapshot into what the page says about services. It does not touch the page.
//
// What callers experience, who the culprit is, and who decided what, come from the server, which
// takes them from the same source as errors and metrics. Colours follow the callers' experience
// rather than the state of endpoints, so a failover that works is not red.

import * as say from "./words.js"

// The tones from the most to the least urgent. They are also classes of the style sheet.
const tones = ["bad", "warn", "operator", "info", "good", "none"]
const impacts = { failing: "fail", delayed: "delayed", succeeding: "succeed", idle: "idle" }

const maxNamed = 3 // names in a sentence
const maxGroups = 3 // groups of endpoints that a notice explains

// services joins all that a snapshot has about each service, the most urgent first.
export function services(s) {
  const byService = (list) => new Map(list.map((x) => [x.service, x]))
  const [budgets, queues, actives, troubles] = [s.budgets, s.queues, s.active, s.health.troubles ?? []].map(byService)
  const endpoints = new Map(s.services.map((status) => [status.service, []]))
  for (const e of s.endpoints) endpoints.get(e.service)?.push(e)
  return s.services.map((status) => {
    const name = status.service
    const v = {
      name, status, endpoints: endpoints.get(name),
      budget: budgets.get(name), queue: queues.get(name), active: actives.get(name), trouble: troubles.get(name),
    }
    v.affected = v.endpoints.filter((e) => say.condition(e))
    v.overrideEnded = v.active?.reason === "override" && !s.overrides.some((o) => holdsSwitch(o, v.active))
    v.tone = tone(v)
    return v
  }).sort((a, b) => tones.indexOf(a.tone) - tones.indexOf(b.tone))
}

// holdsSwitch reports whether an override keeps the calls of an active/passive group where they are.
function holdsSwitch(o, active) {
  if (o.service !== active.service) return false
  if (o.kind === "prefer") return o.endpoint === active.endpoint
  return ["drain", "force-open"].includes(o.kind) && o.endpoint === active.previous
}

const switched = (active) => Boolean(active) && active.endpoint !== active.endpoints[0]

// failures returns how many calls have failed lately, however small their share is.
const failures = (status) => Math.max(status.recent_failures ?? 0, status.calls.failed)

const hasFault = (status) => Boolean(status.cause) && !say.recovering(status)

const isCalm = (t) => t === "good" || t === "none"

// tone does not depend on a completed switch, which is a state and no fault.
function tone({ status, affected, active, queue }) {
  if (status.impact === "failing") return "bad"
  if (status.impact === "delayed" || failures(status) > 0 || active?.blocked) return "warn"
  if (affected.some((e) => e.override ?? e.routing)) return "operator"
  if (status.impact === "idle" && hasFault(status)) return "warn"
  if (status.cause || affected.length > 0 || queue) return "info"
  return status.impact === "idle" ? "none" : "good"
}

function names(list) {
  const more = list.length - maxNamed
  return list.slice(0, maxNamed).join(", ") + (more > 0 ? ` and ${more} more` : "")
}

// quotaEffects says which quotas restrict calls. It names each one once, with its most severe effect.
function quotaEffects(quotas, extra) {
  const effect = (q) => {
    if (q.paused > extra) return "paused"
    if (q.recently_denied) return "denied"
    return q.recently_waited ? "waited" : "none"
  }
  const { paused, denied, waited } = Object.groupBy(quotas, effect)
  const named = (list) => `the ${list.length === 1 ? "quota" : "quotas"} ${names(list.map((q) => q.name))}`
  return [
    paused && `the API provider has paused ${named(paused)}`,
    denied && `${named(denied)} rejected calls in the last half minute`,
    waited && `calls wait for ${named(waited)}`,
  ].filter(Boolean)
}

// headline answers whether this member's callers are affected: [tone, text]. extra is the age of the
// snapshot.
export function headline(all, quotas = [], extra = 0) {
  const having = (test) => names(all.filter(test).map((v) => v.name))
  const failing = having((v) => v.status.impact === "failing")
  const delayed = having((v) => v.status.impact === "delayed")
  const recovers = (v) => v.tone === "info" && say.recovering(v.status)
  const recovering = having(recovers)
  const lingers = (v) => v.tone === "info" && !v.status.cause && v.affected.length > 0 // Its summary calls it healthy.
  const lingering = having(lingers)
  const notable = having((v) => !isCalm(v.tone) && !recovers(v) && !lingers(v))
  const dependencies = [...new Set(all.flatMap((v) => v.status.culprit?.chain?.slice(-1) ?? []))]
  const line = (t, text) => [t, `${say.marks[t]} ${text}`]
  const losing = all.filter((v) => v.status.impact !== "failing" && failures(v.status) > 0)
  const lost = losing.reduce((n, v) => n + failures(v.status), 0)
  const effects = [
    failing && `calls to ${failing} fail`,
    delayed && `calls to ${delayed} are delayed`,
    lost > 0 && `${lost} ${lost === 1 ? "call" : "calls"} to ${names(losing.map((v) => v.name))} failed in the last half minute`,
    ...quotaEffects(quotas, extra),
  ].filter(Boolean)
  const pointer = dependencies.length > 0 ? `; look at ${names(dependencies)}` : ""
  if (effects.length > 0) return line(failing ? "bad" : "warn", `${failing || delayed ? "Callers" : "Some callers"} are affected: ${effects.join("; ")}${pointer}`)
  if (all.length === 0) return line("none", "No service is in use")
  if (all.every((v) => v.status.impact === "idle")) return line(all[0].tone, "No call has completed recently")
  if (notable) return line(all[0].tone, `Callers are not affected, but look at ${notable}`)
  if (recovering) return line("info", `Calls succeed, and traffic is returning to recovered endpoints of ${recovering}`)
  if (lingering) return line("info", `Calls succeed, but restrictions remain at ${lingering}`)
  return line("good", "Calls succeed, and nothing is restricted")
}

// notice says what is wrong with a service and who decided what: [tone, title, ...paragraphs]. It
// returns null if there is nothing to say. extra is the age of the snapshot.
export function notice(v, at, extra) {
  if (isCalm(v.tone)) return null
  const { summary } = v.status
  const groups = new Map() // of endpoints in the same state
  for (const e of v.affected) {
    const key = JSON.stringify([e.cause, say.breakerState(e), e.decided_by, (e.override ?? e.routing)?.id])
    groups.set(key, [...(groups.get(key) ?? []), e])
  }
  const explained = [...groups.values()].slice(0, maxGroups).map(([e, ...others]) => {
    const who = others.length > 0 ? `${others.length + 1} of ${v.endpoints.length} endpoints, such as ${e.name}` : e.name
    return `${who}: ${say.condition(e)}. ${say.explanation(e, at, extra)}`.trim()
  })
  return [v.tone, summary.startsWith(`${v.name} `) ? summary : `${v.name}: ${summary}`, ...[
    calls(v.status),
    ...explained,
    groups.size > maxGroups ? "More endpoints are listed in the details of the service." : "",
    v.active?.blocked || switched(v.active) ? say.active(v.active, v.overrideEnded) : "",
    v.queue ? say.waiting(v.queue) : "",
  ].filter(Boolean)]
}

// calls counts the calls that have completed recently.
export function calls({ calls: c, window }) {
  const [n, total] = [(x) => x.toLocaleString("en"), c.succeeded + c.failed]
  if (total === 0) return ""
  const outcome = c.failed === 0 ? `${n(total)} of ${n(total)} calls succeeded` : `${n(c.failed)} of ${n(total)} calls failed`
  return `${outcome} in the last ${Math.round(window / 1e9)} s${c.rejected > 0 ? `; ${n(c.rejected)} of them were rejected without being sent` : ""}.`
}

export const columns = ["Service", "Calls", "Success", "Breaker", "Decided by", "Retries", "Retry budget (fleet)", "Waiting", "Active endpoint", "Latency"]

// row returns [text, marked] for each column. A marked cell shows something unusual.
export function row(v) {
  const { calls: c, impact, waiting } = v.status
  const total = c.succeeded + c.failed
  return [
    [v.name],
    [`${say.marks[v.tone]} ${impact === "succeeding" && failures(v.status) > 0 ? "some failed" : (impacts[impact] ?? impact)}`],
    [total > 0 ? say.share(c.succeeded / total) : "–", impact === "failing"],
    acrossEndpoints(v, say.breakerState, say.breaker, "closed"),
    deciders(v),
    acrossEndpoints(v, say.retries, say.retries, "allowed"),
    budget(v.budget),
    [waiting.toLocaleString("en"), waiting > 0],
    activeEndpoint(v),
    latency(v),
  ]
}

// acrossEndpoints sums up a state of all endpoints, such as "closed", "open at eu" or "ejected at 2 of 9".
function acrossEndpoints({ endpoints }, stateOf, describe, normal) {
  const unusual = endpoints.filter((e) => stateOf(e) !== normal)
  if (unusual.length === 0) return [endpoints.length > 0 ? normal : "–"]
  const text = [...new Set(unusual.map(stateOf))].map((state) => {
    const [e, ...others] = unusual.filter((x) => stateOf(x) === state)
    if (others.length + 1 === endpoints.length) return others.length > 0 ? state : describe(e)
    return others.length > 0 ? `${state} at ${others.length + 1} of ${endpoints.length}` : `${describe(e)} at ${e.name}`
  })
  return [text.join(", "), true]
}

function deciders({ affected, active, overrideEnded, tone }) {
  const sources = affected.flatMap((e) => [
    ...(say.breakerState(e) !== "closed" || e.retries !== "all" || say.excluded(e) ? [e.decided_by] : []),
    ...(e.override ?? e.routing ? ["operator"] : []),
  ])
  if (switched(active) && !overrideEnded && !isCalm(tone)) sources.push(active.source)
  return sources.length > 0 ? [[...new Set(sources.map(say.decider))].join(", "), true] : ["–"]
}

function budget(b) {
  if (!b) return ["–"]
  const tokens = (n) => say.many(Math.max(Math.round(n), 0), "token")
  if (!b.fleet) return [`${tokens(b.tokens)} (this member)`, b.tokens < 1]
  const { deny_rate: denied, retry_rate: used, tokens: pool } = b.fleet
  if (denied >= 0.5) return [`exhausted, ${say.number(denied)} denied/s`, true]
  return [`${tokens(pool)}, ${used < 0.05 ? "unused" : `${say.number(used)} used/s`}`]
}

function activeEndpoint({ status, active, endpoints, tone }) {
  if (active) return [active.endpoint, switched(active) && !isCalm(tone)]
  if (status.calls.succeeded === 0) return status.impact === "idle" ? ["–"] : ["none", true]
  const serving = status.serving ?? status.endpoints.filter((e) => e.serving).map((e) => e.name)
  if (serving.length <= 2) return [serving.join(", ") || "–", status.failed_over]
  return [status.endpoints.length > 0 ? `${serving.length} of ${endpoints.length} endpoints` : "several", status.failed_over]
}

// latency is that of the slowest endpoint, or of the slowest one that takes longer than usual.
function latency({ endpoints }) {
  const measured = endpoints.filter((e) => e.speed?.lately > 0).sort((a, b) => b.speed.lately - a.speed.lately)
  const slow = measured.find(say.slower)
  if (slow) return [say.latency(slow), true]
  return [measured.length > 0 ? say.span(measured[0].speed.lately) : "–"]
}

// endpointTone returns the tone of an endpoint of a service. It is red only if callers are affected.
export function endpointTone(e, v) {
  if (e.override ?? e.routing) return "operator"
  if (say.recovering(e)) return "info"
  if (say.condition(e)) return v.tone === "bad" ? "bad" : "warn"
  return v.tone === "bad" || v.tone === "warn" ? "none" : "good"
}
