package sim

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/criticality"
)

// page is a user's page load. It consists of Service.Page calls, all of which must succeed.
type page struct {
	counts *PartCounts
	second int // when the user opened the page
	left   int // calls that have not succeeded
}

const pageGap = 20 * time.Millisecond // between the calls of a page

// openPage makes the calls of a page. If calls have criticalities, all calls of the page carry the
// same user hash.
func (w *World) openPage(s *Service, m *Member, user callOrigin) {
	if s.Mix != (model.Mix{}) {
		user.userHash = criticality.UserHashOf(w.classRand.Uint32())
	}
	p := &page{counts: &s.Count.Pages[criticality.Of(user.class)], second: w.Second(), left: s.Page}
	bump(&p.counts.Wanted, p.second)
	user.page = p
	for i := range s.Page {
		w.After(time.Duration(i)*pageGap, func() {
			if m.alive && !m.paused(w) {
				w.newCall(s, m, w.Second(), user)
			}
		})
	}
}

// ended records that a call of the page has ended. p may be nil.
func (p *page) ended(ok bool) {
	if p == nil || !ok {
		return
	}
	if p.left--; p.left == 0 {
		bump(&p.counts.OK, p.second)
	}
}
