package report

import (
	"slices"
	"time"
)

const (
	// calendarSteps is the number of intervals on the calendar's axis. Their labels fit on a phone.
	calendarSteps = 4
	// maxTracks bounds the height of a row. Further simultaneous incidents share the last track.
	maxTracks = 6
	// minBarWidth is the width of the shortest bar, as a percentage of the axis. It keeps the bar visible.
	minBarWidth = 0.8

	wholeDay = 24 * time.Hour
)

// Calendar shows when the incidents took place. Its axis covers only the times of day that have any.
type Calendar struct {
	Rows  []Row    // one for each day with an incident, the last one first
	Ticks []string // the labels of the axis, at equal distances
}

// Row has the incidents of one day.
type Row struct {
	Date   time.Time
	Bars   []Bar
	Tracks int // simultaneous incidents lie on different tracks
}

// Bar is the part of an incident that lies within one day.
type Bar struct {
	*Group
	Left, Width float64 // percentages of the axis
	Track       int

	from, to time.Duration // times of day
}

// Calendar returns the calendar of the report.
func (r *Report) Calendar() (c Calendar) {
	first, last := wholeDay, time.Duration(0)
	for day := midnight(r.To); !day.Before(midnight(r.From)); day = day.AddDate(0, 0, -1) {
		bars := r.barsOn(day)
		for _, b := range bars {
			first = min(first, b.from)
			last = max(last, b.to)
		}
		if len(bars) > 0 {
			c.Rows = append(c.Rows, Row{Date: day, Bars: bars})
		}
	}
	start, step := timeAxis(first, last)
	for i := range c.Rows {
		c.Rows[i].arrange(start, calendarSteps*step)
	}
	for i := range calendarSteps + 1 {
		c.Ticks = append(c.Ticks, clockLabel(start+time.Duration(i)*step))
	}
	return c
}

// barsOn returns the bars of a day, which are not yet arranged.
func (r *Report) barsOn(day time.Time) (bars []Bar) {
	next := day.AddDate(0, 0, 1)
	for _, g := range r.Groups {
		if g.Ended.Before(day) || !g.Began.Before(next) {
			continue
		}
		b := Bar{Group: g, to: wholeDay}
		if g.Began.After(day) {
			b.from = timeOfDay(g.Began)
		}
		if g.Ended.Before(next) {
			b.to = max(timeOfDay(g.Ended), b.from) // Daylight saving time may have ended.
		}
		bars = append(bars, b)
	}
	return bars
}

// arrange places the bars on an axis, each on the first track that is free.
func (r *Row) arrange(start, span time.Duration) {
	var ends []time.Duration // by track
	for i := range r.Bars {
		b := &r.Bars[i]
		b.Width = max(100*float64(b.to-b.from)/float64(span), minBarWidth)
		b.Left = min(100*float64(b.from-start)/float64(span), 100-b.Width)
		track := slices.IndexFunc(ends, func(end time.Duration) bool { return end <= b.from })
		if track < 0 {
			track = len(ends)
			ends = append(ends, 0)
		}
		ends[track] = b.to
		b.Track = min(track, maxTracks-1)
	}
	r.Tracks = min(len(ends), maxTracks)
}

// timeAxis returns the shortest axis with round steps that covers two times of day.
func timeAxis(first, last time.Duration) (start, step time.Duration) {
	for _, minutes := range []int{1, 2, 5, 10, 15, 30, 60, 120, 180} {
		step = time.Duration(minutes) * time.Minute
		start = min(first.Truncate(step), wholeDay-calendarSteps*step)
		if start+calendarSteps*step >= last {
			return start, step
		}
	}
	return 0, wholeDay / calendarSteps
}

func clockLabel(sinceMidnight time.Duration) string {
	if sinceMidnight == wholeDay {
		return "24:00"
	}
	return time.Time{}.Add(sinceMidnight).Format("15:04")
}

func timeOfDay(t time.Time) time.Duration {
	h, m, s := t.Clock()
	return time.Duration(h*3600+m*60+s) * time.Second
}

func midnight(t time.Time) time.Time {
	y, m, d := t.Date()
	return time.Date(y, m, d, 0, 0, 0, 0, t.Location())
}
