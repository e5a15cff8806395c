// The list of root causes, each with a diagram of the paths from the affected programs to it.

import * as causes from "./causes.js"
import { $, classify, make, pairs, set, sync } from "./dom.js"
import * as say from "./words.js"

// list shows the root causes of the snapshot s. extra is its age.
export function list(all, s, extra) {
  const keyed = all.map((c) => [JSON.stringify([c.kind, c.service, c.look_at]), c])
  sync($("root-causes"), keyed, entry, (li, [, c]) => updateEntry(li, c, s, extra))
  $("root-causes").hidden = all.length === 0
}

function entry() {
  const title = make("div", "title")
  title.append(make("h3"), make("span", "badge watch", "unconfirmed: one member's word"))
  const diagram = make("div", "paths")
  diagram.setAttribute("role", "img")
  diagram.append(make("div", "callers"))
  const li = make("li")
  li.append(title, make("dl"), diagram)
  return li
}

function updateEntry(li, c, s, extra) {
  const [title, facts, diagram] = li.children
  const tone = extra > 0 ? "none" : causes.tone(c) // A stale root cause may be over.
  classify(li, c.unconfirmed ? `${tone} unconfirmed` : tone)
  set(title.firstChild, causes.advice(c))
  title.lastChild.hidden = !c.unconfirmed
  pairs(facts, causes.facts(c, s.at))

  const { trees, depth } = causes.diagram(c)
  diagram.hidden = trees.length === 0
  diagram.setAttribute("aria-label", say.plain(causes.description(c)))
  diagram.style.setProperty("--depth", depth)
  draw(diagram.firstChild, trees)
}

// draw gives an element a branch for each node, with its callers and its box. The style sheet adds the arrows.
function draw(parent, nodes) {
  sync(parent, nodes.map((node) => [node.key, node]), branch, (el, [, node]) => {
    const [callers, box] = el.children
    draw(callers, node.callers)
    classify(box, `step ${node.role ?? ""}`)
    box.title = say.plain(node.hint ?? node.name)
    set(box.firstChild, node.name)
    set(box.lastChild, node.note ?? "")
  })
}

function branch() {
  const box = make("div")
  box.append(make("b"), make("small"))
  const el = make("div", "branch")
  el.append(make("div", "callers"), box)
  return el
}
