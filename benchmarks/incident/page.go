package main

import (
	"embed"
	"html/template"
	"io"

	"github.com/murmuration-go/murmuration/benchmarks/incident/internal/strategy"
)

// assets holds the page's own files and an unmodified copy of uPlot 1.6.32.
//
//go:embed assets
var assets embed.FS

// colours are those of the strategies in plots.
var colours = map[string]string{
	"none": "#8a8a86", "backoff": "#d98200", "retryablehttp": "#a8672c", "failsafe": "#3d8bd9", "gobreaker": "#a45cc9",
	"grpc-throttle": "#d6568c", strategy.Ours: "#1f9d55", strategy.OursRPC: "#1f9d55",
	"bulkhead": "#1b4f8a", "round-robin": "#d98200", strategy.OursAlone: "#7fc29b", strategy.OursRPCAlone: "#7fc29b",
	"grpc-round-robin": "#d98200", "grpc-least-request": "#3d8bd9", "grpc-outlier": "#a45cc9", "grpc-outlier-tuned": "#d6568c",
}

// page writes the report as a self-contained HTML file.
func page(w io.Writer, reports []Report, strategies []strategy.Strategy) error {
	t, err := template.New("page.html").Funcs(template.FuncMap{
		"columns": func(r Report) []string { return r.columns() },
		"rows": func(r Report) (l [][]string) {
			for i := range r.Results {
				l = append(l, r.row(&r.Results[i]))
			}
			return l
		},
		"plots": plots,
		"ours":  isOurs,
	}).ParseFS(assets, "assets/page.html")
	if err != nil {
		return err
	}
	file := func(name string) string {
		b, e := assets.ReadFile("assets/" + name)
		if e != nil {
			err = e
		}
		return string(b)
	}
	data := map[string]any{
		"Reports": reports, "Strategies": strategies, "Percentiles": percentiles, "Colours": colours,
		"Attempts": strategy.MaxAttempts, "PodAttempts": strategy.PodAttempts, "Timeout": strategy.AttemptTimeout, "Deadline": strategy.Deadline,
		"Style":   template.CSS(file("uPlot.min.css") + file("page.css")),
		"Library": template.JS(file("uPlot.iife.min.js")),
		"Script":  template.JS(file("page.js")),
		"Licence": file("LICENSE"),
	}
	if err != nil {
		return err
	}
	return t.Execute(w, data)
}

type figure struct{ Kind, Title string }

// plots returns the plots of a report.
func plots(r Report) []figure {
	l := []figure{
		{"load", "Attempts per second; first attempts offered and capacity"},
		{"ok", "Share of calls that succeed, by when they were due"},
		{"amp", "Amplification: attempts per call"},
		{"open", "Admit ratio: share of first attempts that may go to the preferred endpoint"},
		{"latency", "Latency of successful calls from when they were due, ms"},
	}
	if r.Pods > 0 {
		l[0].Title, l[3].Title = "Attempts per second at the bad pod, and its capacity", "Share of first attempts that may go to the bad pod"
	}
	if r.Zoned {
		l[0] = figure{"load", "Attempts per second in zone A, and its capacity"}
		l = append(l[:1], append([]figure{{"other", "Attempts per second in zone B, and its capacity"}}, l[1:]...)...)
	}
	return l
}
