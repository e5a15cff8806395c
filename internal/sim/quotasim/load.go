package quotasim

import "time"

// Loads are kinds of demand, by name. They call share with a part of the limit, which a tenth of the members gets most of.
var Loads = map[string]func(w *world, share func(load, skew float64, first int)){
	// Twice the limit, most of it from a tenth of the members, others every 15 s.
	"over": func(w *world, share func(float64, float64, int)) {
		for i := range 100 {
			w.after(time.Duration(i)*15*sec, func() { share(2, .8, i*max(w.n/10, 1)) })
		}
	},
	// .7 of the limit, moving too.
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
