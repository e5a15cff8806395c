package roster

import (
	"container/list"
	"time"
)

// death records when a member was declared dead, and its address.
type death struct {
	name, addr string
	at         time.Duration
}

// deaths is a set of dead members, with at most one for each name and each address. No change
// visits the others, because a whole zone may die and return. The zero value is empty.
type deaths struct {
	order  list.List // of death, oldest first
	byName map[string]*list.Element
	byAddr map[string]string // names
}

func (s *deaths) len() int { return s.order.Len() }

func (s *deaths) has(name string) bool { return s.byName[name] != nil }

// add records a death, which must not be older than the others.
func (s *deaths) add(d death) {
	if s.byName == nil {
		s.byName = map[string]*list.Element{}
		s.byAddr = map[string]string{}
	}
	s.remove(d.name)
	s.removeAt(d.addr)
	s.byName[d.name] = s.order.PushBack(d)
	s.byAddr[d.addr] = d.name
}

func (s *deaths) remove(name string) {
	e := s.byName[name]
	if e == nil {
		return
	}
	d := s.order.Remove(e).(death)
	delete(s.byName, d.name)
	delete(s.byAddr, d.addr)
}

func (s *deaths) removeAt(addr string) {
	if name, ok := s.byAddr[addr]; ok {
		s.remove(name)
	}
}

func (s *deaths) oldest() (d death, ok bool) {
	if s.len() == 0 {
		return death{}, false
	}
	return s.order.Front().Value.(death), true
}

// visitLatest calls visit for at most limit deaths, the latest first.
func (s *deaths) visitLatest(limit int, visit func(name, addr string)) {
	e := s.order.Back()
	for range min(limit, s.len()) {
		d := e.Value.(death)
		visit(d.name, d.addr)
		e = e.Prev()
	}
}
