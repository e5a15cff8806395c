package sim

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/criticality"
)

// page is what a user wants to see. It takes Service.Page calls, and all of them must succeed.
type page struct {
	counts *PartCounts
	second int // in which the user has opened it
	left   int // calls that have not succeeded
}

const pageGap = 20 * time.Millisecond // between the calls of a page

// open makes the calls of a page. Where calls have classes, clients are told that they are for the same user.
func (w *World) open(s *Service, m *Member, user upper) {
	if s.Mix != (model.Mix{}) {
		user.turn = criticality.DrawnTurn(w.classRand.Uint32())
	}
	p := &page{counts: &s.Count.Pages[criticality.Of(user.class)], second: w.Second(), left: s.Page}
	bump(&p.counts.Wanted, p.second)
	user.page = p
	for i := range s.Page {
		w.After(time.Duration(i)*pageGap, func() {
			if m.alive && !m.paused(w) {
				w.first(s, m, w.Second(), user)
			}
		})
	}
}

// ended takes in that a call for the page has ended. p may be nil.
func (p *page) ended(ok bool) {
	if p == nil || !ok {
		return
	}
	if p.left--; p.left == 0 {
		bump(&p.counts.OK, p.second)
	}
}
