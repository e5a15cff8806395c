package scenario

import (
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/criticality"
)

var thirds = model.Mix{Plus: 42, Sheddable: 42}

// settleSeconds is the time after the onset at which ClassFigures begin. By then the members'
// limits have converged.
const settleSeconds = 6

// ClassFigures is the success rate of each criticality, from 6 s after the onset to the end of the
// fault. If users load pages of several calls, it is the share of the pages whose calls all
// succeeded.
type ClassFigures struct {
	CriticalPlus float64 `json:"critical_plus"`
	Critical     float64 `json:"critical"`
	Sheddable    float64 `json:"sheddable"`
}

func (r *run) classFigures(end int) *ClassFigures {
	parts := &r.Service(0).Count.Classes
	if r.params.Page > 1 {
		parts = &r.Service(0).Count.Pages
	}
	share := func(c criticality.Class) float64 {
		return parts[criticality.Of(c)].Goodput(r.onset+settleSeconds, end)
	}
	return &ClassFigures{share(criticality.CriticalPlus), share(criticality.Critical), share(criticality.Sheddable)}
}

func meanClasses(l []Result) *ClassFigures {
	if l[0].Classes == nil {
		return nil
	}
	m, n := &ClassFigures{}, float64(len(l))
	for _, r := range l {
		m.CriticalPlus += r.Classes.CriticalPlus / n
		m.Critical += r.Classes.Critical / n
		m.Sheddable += r.Classes.Sheddable / n
	}
	return m
}
