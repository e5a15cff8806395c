package simbreaker

import "time"

// maxBuckets is the largest number of buckets. gobreaker divides the window into buckets of a
// tenth, in whole nanoseconds. If the division has a remainder, that takes an eleventh bucket.
const maxBuckets = 11

// rollingWindow is gobreaker's rollingCounts, without the counters that the local rule never reads
// (requests, exclusions, consecutive successes). It keeps a quirk: consecutive failures expire with
// their bucket only if they are all the failures in the rolling window. So if calls overlap, a run
// of consecutive failures can outlast it.
type rollingWindow struct {
	sum    counts
	age    int64 // number of the newest bucket, counted from the beginning of the generation
	n      int64 // number of buckets in use
	bucket [maxBuckets]counts
}

type counts struct{ ok, failed, streak uint32 }

func (c *counts) success() { c.ok++; c.streak = 0 }
func (c *counts) failure() { c.failed++; c.streak++ }

// buckets returns the length of a bucket and the number of buckets for a window.
func buckets(whole time.Duration) (period time.Duration, n int64) {
	period = whole / 10
	return period, int64((whole + period - 1) / period)
}

func (w *rollingWindow) clear() { *w = rollingWindow{n: w.n} }

// success and failure count an outcome in the bucket in which its attempt began, if that is still
// in the window.
func (w *rollingWindow) success(age int64) {
	if w.age-age < w.n {
		w.sum.success()
		w.bucket[age%w.n].success()
	}
}

func (w *rollingWindow) failure(age int64) {
	if w.age-age < w.n {
		w.sum.failure()
		w.bucket[age%w.n].failure()
	}
}

// grow makes age the newest bucket.
func (w *rollingWindow) grow(age int64) {
	if age-w.age >= w.n {
		w.clear()
		w.age = age
	}
	for w.age < age {
		w.age++
		w.forget(w.age % w.n)
	}
}

func (w *rollingWindow) forget(i int64) {
	old := w.bucket[i]
	w.bucket[i] = counts{}
	w.sum.ok -= old.ok
	w.sum.failed -= old.failed
	if w.sum.streak == old.streak+w.sum.failed {
		w.sum.streak -= old.streak
	}
}
