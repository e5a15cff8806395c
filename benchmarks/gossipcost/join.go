package main

import (
	"context"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
)

// joinTimes holds the convergence times of joins and departures, in seconds.
type joinTimes struct {
	Virtual bool      `json:"virtual"`
	Members int       `json:"members"`
	Fleet   float64   `json:"fleet_s"`  // from the start of the last member until all lists are complete
	Join    []float64 `json:"join_s"`   // until Join returns for an additional member
	Known   []float64 `json:"known_s"`  // until all members list it
	Left    []float64 `json:"left_s"`   // until no member lists one that has left
	Rejoin  []float64 `json:"rejoin_s"` // until all members list the successor of one that crashed
	Missed  []float64 `json:"missed_s"` // until no member lists the one that crashed
}

// join measures joins, departures and crashes.
func (f *fleet) join(ctx context.Context, j *joinTimes) error {
	for range f.joins {
		began := time.Now()
		m, err := f.add(ctx)
		if err != nil {
			return err
		}
		joined := time.Since(began)
		known, err := f.known(ctx, m, began)
		if err != nil {
			return err
		}
		// An old member leaves. A new one is still rebroadcasting its member list, which in a large
		// fleet delays its leave message too much.
		m = f.Remove(1)
		began = time.Now()
		if err := m.Leave(ctx); err != nil { // Its message may still be on the way, which the next step measures.
			f.note("a member left with an error: %v", err)
		}
		left, err := f.missed(ctx, m, began)
		if err != nil {
			return err
		}
		if err := m.Close(); err != nil {
			return err
		}
		f.note("a member joined, all knew it after %v; it left, and all had removed it after %v", known, left)
		j.Join, j.Known, j.Left = append(j.Join, joined.Seconds()), append(j.Known, known.Seconds()), append(j.Left, left.Seconds())
	}
	for range f.joins {
		last := f.Remove(len(f.Members()) - 1)
		if err := last.Close(); err != nil { // without Leave
			return err
		}
		began := time.Now()
		m, err := f.add(ctx)
		if err != nil {
			return err
		}
		known, err := f.known(ctx, m, began)
		if err != nil {
			return err
		}
		missed, err := f.missed(ctx, last, began)
		if err != nil {
			return err
		}
		f.note("a member crashed; all knew its successor after %v, and missed it after %v", known, missed)
		j.Rejoin, j.Missed = append(j.Rejoin, known.Seconds()), append(j.Missed, missed.Seconds())
	}
	return nil
}

// known waits until all list m, and returns how long after began that was.
func (f *fleet) known(ctx context.Context, m *gossip.Cluster, began time.Time) (time.Duration, error) {
	name := m.Health().Name
	err := f.until(ctx, "arrival", func(m *gossip.Cluster) bool { return lists(m, name) })
	return time.Since(began).Round(time.Millisecond), err
}

// missed waits until no member lists m.
func (f *fleet) missed(ctx context.Context, m *gossip.Cluster, began time.Time) (time.Duration, error) {
	name := m.Health().Name
	err := f.until(ctx, "departure", func(m *gossip.Cluster) bool { return !lists(m, name) })
	return time.Since(began).Round(time.Millisecond), err
}
