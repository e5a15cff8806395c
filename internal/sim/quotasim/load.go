package quotasim

import "time"

// Loads are the demand patterns, by name. Each calls share to set the total load, as a multiple of
// the limit. The fraction skew of it comes from a tenth of the members, beginning with member
// first.
var Loads = map[string]func(w *world, share func(load, skew float64, first int)){
	// Twice the limit, mostly from a tenth of the members, which changes every 15 s.
	"over": func(w *world, share func(float64, float64, int)) {
		for i := range 100 {
			w.after(time.Duration(i)*15*sec, func() { share(2, .8, i*max(w.n/10, 1)) })
		}
	},
	// The same with 0.7 of the limit.
	"under": func(w *world, share func(float64, float64, int)) {
		for i := range 100 {
			w.after(time.Duration(i)*15*sec, func() { share(.7, .8, i*max(w.n/10, 1)) })
		}
	},
	// Waves: 20 s with 3 times the limit, then 40 s with a tenth.
	"waves": func(w *world, share func(float64, float64, int)) {
		for i := range 30 {
			w.after(time.Duration(i)*60*sec, func() { share(3, .5, i) })
			w.after(time.Duration(i)*60*sec+20*sec, func() { share(.1, .5, i) })
		}
	},
}
