// Helpers that update the page in place. They write all data as text, never as markup.

import * as say from "./words.js"

export const $ = (id) => document.getElementById(id)

// set writes an element's text if that has changed, so that a selection survives updates.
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

export function classify(el, cls = "") {
  if (el.className !== cls) el.className = cls
  return el
}

export function badge(el, cls, text) {
  set(classify(el, `badge ${cls}`), text)
}

// remove takes an element off the page, with its plots. If it has the focus, that passes to the
// list or the service that contains it.
function remove(el) {
  if (el.contains(document.activeElement)) {
    const outer = el.parentElement.closest(".scroll, .service")
    const target = outer?.querySelector(":scope > summary") ?? outer
    target?.focus({ preventScroll: true })
  }
  for (const box of el.querySelectorAll(".plot")) box.plot.end()
  el.remove()
}

// sync gives an element one child for each item of a list of [key, ...]. It creates the child of a
// key once, and updates it on every call.
export function sync(parent, list, create, update) {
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
    if (el.contains(document.activeElement)) at = el // Moving it would drop the focus, so the others move.
    if (el === at) at = at.nextSibling
    else parent.insertBefore(el, at)
    update(el, item)
  }
  for (const el of had.values()) remove(el)
}

// rowsOf fills a table with one row for each item of a list of [key, ...], or with a placeholder if
// the list is empty. Each cell has the name of its column, for narrow screens, which have no header.
export function rowsOf(body, list, none, create, update) {
  const columns = body.parentElement.querySelectorAll("th")
  const empty = [Symbol.for("none")]
  sync(body, list.length > 0 ? list : [empty], (item) => {
    const tr = make("tr")
    if (item === empty) {
      tr.className = "quiet"
      tr.append(make("td", "", none))
      tr.firstChild.colSpan = columns.length
      return tr
    }
    create(tr)
    columns.forEach((th, i) => { tr.children[i].dataset.label = th.textContent })
    return tr
  }, (tr, item) => {
    if (item !== empty) update(tr, item)
  })
}

// rows fills a table with [key, [texts], class].
export function rows(body, list, none) {
  rowsOf(body, list, none, (tr) => {
    for (let n = body.parentElement.querySelectorAll("th").length; n > 0; n--) tr.append(make("td"))
  }, (tr, [, texts, cls]) => {
    texts.forEach((t, i) => set(tr.children[i], t))
    classify(tr, cls)
  })
}

// table fills a table whose columns vary. The first row has their names.
export function table(el, [names = [], ...body]) {
  const fill = (parent, tag, list) => sync(parent, [...list.entries()], () => make("tr"), (tr, [, texts]) => {
    sync(tr, [...texts.entries()], () => make(tag), (cell, [i, text]) => { set(cell, text).dataset.label = names[i] })
  })
  el.hidden = body.length === 0
  fill(el.tHead, "th", [names])
  fill(el.tBodies[0], "td", body)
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
    classify(el, cls)
  })
}

