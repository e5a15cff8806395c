/* global uPlot */
// Plots of the last 15 minutes, and their data: one column for each quantity.

const seconds = 900
const least = 120 // minimum time span of a plot, in seconds
const columns = ["phi", "wanted", "ok", "failed", "rejected"]
const kept = new Map() // by key: {at, phi, ...}
const shown = new Set() // plots in view

export const key = (service, endpoint) => JSON.stringify([service, endpoint])

function add(k, at, point) {
  let s = kept.get(k)
  if (!s) kept.set(k, (s = Object.fromEntries(["at", ...columns].map((c) => [c, []]))))
  const last = s.at.at(-1) ?? -Infinity
  if (at < last + 0.5) return
  if (at > last + 3.5 && s.at.length > 0) { // leave a gap in the line
    s.at.push(last + 1)
    for (const c of columns) s[c].push(null)
  }
  s.at.push(at)
  for (const c of columns) s[c].push(point[c])
  while (s.at.length > 0 && s.at[0] < at - seconds) {
    s.at.shift()
    for (const c of columns) s[c].shift()
  }
}

const row = (s, i) => Object.fromEntries(columns.map((c) => [c, s[c][i]]))

// fill adds the series of api/v1/history.
export function fill(history) {
  for (const s of history.series) {
    const k = key(s.service, s.endpoint)
    const live = kept.get(k) // may have newer points
    kept.delete(k)
    s.at.forEach((at, i) => add(k, at / 1000, row(s, i)))
    live?.at.forEach((at, i) => add(k, at, row(live, i)))
  }
}

// extend adds the load in a snapshot. It forgets endpoints that have been gone for as long as a
// plot goes back, because pods come and go while a page stays open for days.
export function extend(snapshot) {
  const at = new Date(snapshot.at) / 1000
  for (const [k, s] of kept) {
    if (s.at.at(-1) < at - seconds) kept.delete(k)
  }
  for (const e of snapshot.endpoints) {
    if (e.load) add(key(e.service, e.name), at, e.load)
  }
}

export function draw() {
  for (const p of shown) p.draw()
}

const plain = [null, null, null, null, null, null, 1] // no date below the time

const colour = (name) => getComputedStyle(document.documentElement).getPropertyValue(name).trim()

const kinds = {
  admitted: {
    width: 2,
    series: [["phi", "admit ratio", "--blue", "y", []]],
    scales: { y: { range: [0, 1.03] } },
    axes: [{ scale: "y", splits: () => [0, 0.5, 1], values: (_, v) => v.map((x) => `${x * 100} %`), size: 52 }],
    say: (x) => `${(x * 100).toFixed(x < 0.1 ? 1 : 0)} %`,
  },
  load: {
    width: 1.5,
    series: [
      ["wanted", "offered/s", "--quiet", "y", [4, 4]],
      ["ok", "succeeded/s", "--green", "y", []],
      ["failed", "failed/s", "--red", "y", []],
      ["rejected", "rejected/s", "--amber", "y", []],
    ],
    scales: { y: { range: (_, lo, hi) => [0, Math.max(hi * 1.1, 1)] } },
    axes: [{ scale: "y", size: 44 }],
    say: (x) => x.toFixed(1),
  },
}

// stepped draws each value back to the previous point, because it is the average of that interval.
const stepped = uPlot.paths.stepped({ align: -1 })

kinds.incidentAdmitted = { ...kinds.admitted, paths: stepped }
kinds.incidentLoad = {
  width: 1.5,
  series: [
    ["attempts", "attempts/s", "--blue", "y", []],
    ["failed", "failed/s", "--red", "y", []],
    ["refused", "rejected/s", "--amber", "y", []],
    ["spared", "would be rejected/s", "--violet", "y", [4, 4]],
  ],
  scales: { y: kinds.load.scales.y },
  axes: [{ scale: "y", size: 52 }],
  say: (x) => x.toFixed(1),
  paths: stepped,
}

const watcher = new IntersectionObserver((entries) => {
  for (const e of entries) {
    const p = e.target.plot
    if (e.isIntersecting) {
      shown.add(p)
      p.draw()
    } else {
      shown.delete(p)
    }
  }
}, { rootMargin: "200px" })

const sizer = new ResizeObserver((entries) => {
  for (const e of entries) e.target.plot.resize(Math.floor(e.contentRect.width))
})

matchMedia("(prefers-color-scheme: dark)").addEventListener("change", () => {
  for (const box of document.querySelectorAll(".plot")) box.plot.remake()
})

// Plot draws into a figure element, whose height the style sheet sets.
export class Plot {
  constructor(k, kind, title) {
    this.k = k
    this.kind = kinds[kind]
    this.figure = document.createElement("figure")
    this.box = document.createElement("div")
    this.box.className = "plot"
    this.box.plot = this
    const caption = document.createElement("figcaption")
    this.values = this.kind.series.map(([, label, hue]) => {
      const item = document.createElement("span")
      item.className = `legend ${hue.slice(2)}`
      const value = document.createElement("b")
      item.append(`${label} `, value)
      caption.append(item)
      return value
    })
    this.figure.append(caption, this.box)
    this.figure.setAttribute("aria-label", title)
    watcher.observe(this.box)
    sizer.observe(this.box)
  }

  make(width) {
    const grid = { stroke: colour("--line"), width: 1 }
    const axis = { stroke: colour("--quiet"), font: "11px system-ui, sans-serif", grid, ticks: { show: false } }
    this.u = new uPlot({
      width,
      height: 112,
      legend: { show: false },
      cursor: { y: false, drag: { x: false, y: false }, sync: { key: this.sync } },
      hooks: { setCursor: [() => this.showValues()] },
      scales: { x: { range: () => this.range() }, ...this.kind.scales },
      axes: [
        { ...axis, size: 22, space: 60, values: [[60, "{HH}:{mm}", ...plain], [1, "{HH}:{mm}:{ss}", ...plain]], incrs: this.incrs },
        ...this.kind.axes.map((a) => ({ ...axis, ...a })),
      ],
      series: [{}, ...this.kind.series.map(([, label, hue, scale, dash]) => ({
        label, scale, dash, stroke: colour(hue), width: this.kind.width, paths: this.kind.paths, points: { show: false },
      }))],
    }, this.data(), this.box)
  }

  sync = "murmuration" // plots with the same key share a cursor
  incrs = [30, 60, 180, 300] // seconds between two times on the axis

  // past returns the plot's data: a column of times in seconds, and one for each quantity.
  past() {
    return kept.get(this.k)
  }

  range() {
    const now = this.past()?.at.at(-1) ?? Date.now() / 1000
    return [Math.max(now - seconds, Math.min(this.past()?.at[0] ?? now, now - least)), now]
  }

  data() {
    const s = this.past()
    return s ? [s.at, ...this.kind.series.map(([c]) => s[c])] : [[], ...this.kind.series.map(() => [])]
  }

  draw() {
    if (!this.u) return
    this.u.setData(this.data())
    this.showValues()
  }

  // showValues writes the values at the cursor, or else the last ones, into the legend.
  showValues() {
    const s = this.past()
    const i = this.u?.cursor.idx ?? (s ? s.at.length - 1 : -1)
    this.kind.series.forEach(([c], n) => {
      const x = s?.[c][i]
      const text = x === undefined || x === null ? "–" : this.kind.say(x)
      if (this.values[n].textContent !== text) this.values[n].textContent = text
    })
  }

  resize(width) {
    if (width < 50) return
    if (!this.u) this.make(width)
    else if (this.u.width !== width) this.u.setSize({ width, height: 112 })
  }

  // end releases all references to the plot, including uPlot's own list of the plots that share a
  // cursor.
  end() {
    watcher.unobserve(this.box)
    sizer.unobserve(this.box)
    shown.delete(this)
    this.u?.destroy()
    this.u = null
  }

  remake() {
    const width = this.u?.width
    if (!width) return
    this.u.destroy()
    this.make(width)
  }
}

// Course is a plot of one incident.
export class Course extends Plot {
  sync = "incident"
  incrs = [1, 2, 5, 10, 30, 60, 300, 600, 3600, 6 * 3600, 24 * 3600]

  constructor(kind, title) {
    super("", kind, title)
  }

  show(r) {
    const began = new Date(r.began) / 1000
    const points = r.course ?? []
    this.columns = { at: [began, ...points.map((p) => began + p.at / 1e9)] }
    for (const c of ["phi", "attempts", "failed", "refused", "spared"]) this.columns[c] = [points[0]?.[c], ...points.map((p) => p[c])]
    if (!r.shadow) this.columns.spared.fill(null)
    this.figure.querySelector(".legend.violet")?.toggleAttribute("hidden", !r.shadow)
    this.draw()
  }

  past() {
    return this.columns
  }

  range() {
    const at = this.columns?.at ?? [0, 1]
    return [at[0], Math.max(at.at(-1), at[0] + 1)]
  }
}
