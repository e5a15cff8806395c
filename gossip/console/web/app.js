// Keeps the page up to date: by server-sent events, or by polling if the stream is not available.

import { badge } from "./dom.js"
import { show } from "./page.js"
import { draw, extend, fill } from "./plots.js"

const staleAfter = 3500 // ms of waiting for a snapshot
const pollEvery = 2000
const pollTimeout = 10000
const streamAgain = 30000 // ms of polling before the stream is tried again

let snapshot = null
let received = -Infinity // when the snapshot came
let awaitedSince = Infinity // when the wait for the next one began; Infinity between two polls
let source = null
let how = "connecting"
let polling = null // the AbortController that ends the polling
let again = 0

function take(s) {
  if (snapshot && s.cluster === snapshot.cluster && s.health.name === snapshot.health.name && s.seq < snapshot.seq) return
  snapshot = s
  const before = received
  received = performance.now()
  awaitedSince = source ? received : Infinity
  if (received - before > staleAfter) history()
  extend(s)
  render()
  draw()
}

// history fetches the points that the page has missed.
async function history() {
  try {
    const r = await fetch("api/v1/history")
    if (!r.ok) return
    fill(await r.json())
    draw()
  } catch { /* render shows that the data is stale */ }
}

function render() {
  const stream = document.getElementById("stream")
  if (!snapshot) {
    badge(stream, "none", how)
    return
  }
  const now = performance.now()
  const age = now - received
  const stale = now - awaitedSince > staleAfter
  if (stale) badge(stream, "bad", `✕ stale: ${Math.round(age / 1000)} s old`)
  else badge(stream, "none", how)
  document.body.classList.toggle("stale", stale)
  show(snapshot, stale ? age * 1e6 : 0)
}

function awaitSnapshot() {
  awaitedSince = Math.min(awaitedSince, performance.now())
}

function listen() {
  stop()
  awaitSnapshot()
  source = new EventSource("api/v1/stream")
  source.addEventListener("snapshot", (e) => {
    how = "live"
    take(JSON.parse(e.data))
  })
  source.onerror = () => {
    if (source?.readyState !== EventSource.CLOSED) return // After a lost connection the browser reconnects.
    poll()
    again = setTimeout(listen, streamAgain)
  }
}

function poll() {
  stop()
  polling = new AbortController()
  ask(polling.signal)
}

// ask fetches a snapshot, and schedules the next request. It does not use setInterval, which
// browsers slow down to once a minute in a hidden tab.
async function ask(stopped) {
  if (stopped.aborted) return
  awaitSnapshot()
  try {
    const r = await fetch("api/v1/snapshot", { signal: AbortSignal.any([stopped, AbortSignal.timeout(pollTimeout)]) })
    if (!r.ok) throw new Error(r.statusText)
    const s = await r.json()
    how = "polling"
    take(s)
  } catch {
    render() // It shows the age of the last snapshot.
  } finally {
    setTimeout(ask, pollEvery, stopped)
  }
}

function stop() {
  source?.close()
  source = null
  polling?.abort()
  clearTimeout(again)
}

// follow keeps a hidden tab up to date too, because its title shows the root cause. Such a tab polls,
// since a console has few streams, and a browser has few connections to each server.
function follow() {
  if (document.hidden) poll()
  else listen()
}

document.addEventListener("visibilitychange", follow)
setInterval(render, 1000)
follow()
