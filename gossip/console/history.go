package console

import (
	"net/http"
	"strconv"
	"time"
)

// history is a diagnostics.History in columns, the form that the page's plots need.
type history struct {
	Without int      `json:"without"`
	Series  []series `json:"series"`
}

type series struct {
	Service    string    `json:"service"`
	Endpoint   string    `json:"endpoint"`
	At         []int64   `json:"at"`
	AdmitRatio []float32 `json:"phi"`
	Wanted     []float32 `json:"wanted"`
	OK         []float32 `json:"ok"`
	Failed     []float32 `json:"failed"`
	Rejected   []float32 `json:"rejected"`
	Retries    []float32 `json:"retries"`
	Demand     []float32 `json:"demand"`
}

func (h *handler) history(w http.ResponseWriter, r *http.Request) {
	since := time.Time{}
	if s := r.URL.Query().Get("since"); s != "" {
		ms, err := strconv.ParseInt(s, 10, 64)
		if err != nil {
			http.Error(w, "the query parameter since must be a time in Unix milliseconds", http.StatusBadRequest)
			return
		}
		since = time.UnixMilli(ms)
	}
	was := h.c.History(r.URL.Query().Get("service"), since)
	all := history{Without: was.Without, Series: make([]series, len(was.Series))}
	for i, s := range was.Series {
		n := len(s.Points)
		rates := make([]float32, 7*n)
		column := func(i int) []float32 { return rates[i*n : (i+1)*n : (i+1)*n] }
		q := series{s.Service, s.Endpoint, make([]int64, n), column(0), column(1), column(2), column(3), column(4), column(5), column(6)}
		for j, p := range s.Points {
			q.At[j] = p.At.UnixMilli()
			q.AdmitRatio[j] = float32(p.AdmitRatio)
			q.Wanted[j] = float32(p.Wanted)
			q.OK[j] = float32(p.OK)
			q.Rejected[j] = float32(p.Rejected)
			q.Failed[j] = float32(p.Failed)
			q.Retries[j] = float32(p.Retries)
			q.Demand[j] = float32(p.Demand)
		}
		all.Series[i] = q
	}
	h.json(w, all)
}
