// What operators order: the list, and the form where this console may place and end them.

import { make, rowsOf, set } from "./page.js"
import * as say from "./words.js"

const $ = (id) => document.getElementById(id)
const form = $("order")

// list writes the overrides in force, each with a button that ends it where that is possible.
export function list(s) {
  const can = s.writable && s.signs
  rowsOf($("overrides"), [...s.overrides, ...s.later_overrides].map((o) => [o.id, o]), "None in force.", (tr) => {
    for (let i = 0; i < 6; i++) tr.append(make("td"))
    const end = make("button", "", "end it")
    end.type = "button"
    tr.lastChild.append(end)
  }, (tr, [, o]) => {
    const words = [say.kind(o) + (o.overruled_by ? `, overruled by ${o.overruled_by_author}` : ""), say.scope(o), o.author, o.reason, say.clock(o.expires)]
    words.forEach((w, i) => set(tr.children[i], w))
    tr.children[0].title = o.overruled_by ? `overruled by ${o.overruled_by}` : ""
    const cls = say.obeyed(o) && !o.overruled_by ? "operator" : "quiet"
    if (tr.className !== cls) tr.className = cls
    tr.children[2].title = `signed with key ${o.key}`
    const end = tr.lastChild.firstChild
    end.hidden = !can
    end.onclick = () => send({ revoke: o.id, reason: form.reason.value }, "ended")
  })
  form.hidden = !can
  set($("order-note"), can ? "" : s.writable
    ? "This console takes orders that are signed elsewhere, as murmurctl does."
    : "This console is read-only.")
  const entries = s.active.flatMap((a) => a.endpoints.map((name) => ({ service: a.service, name }))) // passive ones too
  scopes([...entries, ...s.endpoints.filter((e) => !entries.some((x) => x.service === e.service && x.name === e.name))])
}

let known = [] // endpoints

// scopes offers what an order of the chosen kind may be about: an endpoint, a whole service, or all
// services.
function scopes(endpoints) {
  known = endpoints
  const kind = form.kind.value
  const whole = kind === "local-rules"
  const one = kind === "drain" || kind === "prefer"
  options(form.service, [...new Set(known.map((e) => e.service)), ...(whole ? [say.allServices] : [])])
  const names = whole ? [] : known.filter((e) => e.service === form.service.value).map((e) => e.name)
  options(form.endpoint, [...(one ? [] : [""]), ...names])
  name()
}

function options(select, values) {
  const had = [...select.options].map((o) => o.value)
  if (had.length === values.length && had.every((v, i) => v === values[i])) return
  const picked = select.value
  select.replaceChildren(...values.map((v) => {
    const o = make("option", "", v === "" ? "all of the service" : v === say.allServices ? "all services" : v)
    o.value = v
    return o
  }))
  if (values.includes(picked)) select.value = picked
}

// name has the button say what it does.
function name() {
  const { kind, service, endpoint } = form
  set($("order-send"), `${kind.selectedOptions[0].textContent}: ${say.scope({ service: service.value, endpoint: endpoint.value })}`)
}

async function send(order, done) {
  const told = $("order-told")
  set(told, "…")
  told.className = "quiet"
  const headers = { "Content-Type": "application/json" }
  if (form.token.value) headers.Authorization = `Bearer ${form.token.value}`
  try {
    const r = await fetch("api/v1/overrides", { method: "POST", headers, body: JSON.stringify(order) })
    const answer = await r.json()
    if (r.status === 409) return ask(order, done, answer)
    if (!r.ok) throw new Error(answer.error)
    const o = answer.override
    set(told, `${o.name ?? o.kind} of ${say.scope(o)}: ${answer.note || done}`)
    told.className = "good"
  } catch (e) {
    set(told, `✕ ${e.message}`)
    told.className = "bad"
  }
}

// ask has somebody confirm an order that contradicts another person's.
function ask(order, done, { error, over }) {
  const told = $("order-told")
  set(told, `Not placed: ${error}. `)
  told.className = "bad"
  const button = make("button", "", "place it all the same")
  button.type = "button"
  button.onclick = () => send({ ...order, over: [order.over, ...over].filter(Boolean).join(",") }, done)
  told.append(button)
}

form.addEventListener("input", () => scopes(known))
form.addEventListener("submit", (e) => {
  e.preventDefault()
  const { kind, service, endpoint, reason, seconds } = form
  send({
    kind: kind.value, service: service.value, endpoint: endpoint.value,
    reason: reason.value, seconds: Number(seconds.value), over: "",
  }, "in force")
})
