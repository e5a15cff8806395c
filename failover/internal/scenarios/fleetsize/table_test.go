package fleetsize

import (
	"fmt"
	"strings"
)

// table returns the results in Markdown, with a column for each fleet.
func table(results []result) string {
	var b strings.Builder
	row := func(name, format string, value func(result) float64) {
		fmt.Fprintf(&b, "| %s |", name)
		for _, r := range results {
			fmt.Fprintf(&b, " "+format+" |", value(r))
		}
		b.WriteString("\n")
	}
	row("members", "%.0f", func(r result) float64 { return float64(r.size) })
	fmt.Fprintf(&b, "|---|%s\n", strings.Repeat("--:|", len(results)))

	for _, role := range roles {
		steady := func(r result) counters { return role.of(r.steady) }
		row(role.name+": CPU", "%.2f %%", func(r result) float64 { return 100 * steady(r).cpuSeconds / r.steady.seconds })
		row("in the outage", "%.2f %%", func(r result) float64 { return 100 * role.of(r.outage).cpuSeconds / r.outage.seconds })
		row("memory", "%.2f MB", func(r result) float64 { return role.bytes(r) / 1e6 })
		// The members open and accept equally many connections, so the mean is the same in each direction.
		row("sent", "%.1f kB/s", func(r result) float64 {
			return (steady(r).bytesOut + r.steady.ordinary.streamed) / r.steady.seconds / 1e3
		})
		row("received", "%.1f kB/s", func(r result) float64 {
			return (steady(r).bytesIn + r.steady.ordinary.streamed) / r.steady.seconds / 1e3
		})
	}
	row("additional CPU for each report", "%.1f µs", func(r result) float64 { return 1e6 * r.steady.cpuPerReport() })
	row("mass join: from the last start until all know each other", "%.1f s", func(r result) float64 { return r.joinTime.Seconds() })
	row("until its gossip has ended", "%.0f s", func(r result) float64 { return r.quietTime.Seconds() })
	row("CPU time of each member", "%.0f ms", func(r result) float64 { return 1e3 * r.join.ordinary.cpuSeconds })
	row("503: from the fault until all have the verdict", "%.2f s", func(r result) float64 { return r.verdictTime.Seconds() })
	row(fmt.Sprintf("requests in the first %.0f s", onsetPeriod.Seconds()), "%.0f", func(r result) float64 { return r.onsetRequests })
	row(fmt.Sprintf("probes a second in the next %.0f s", probePeriod.Seconds()), "%.1f", func(r result) float64 { return r.probesPerSecond })
	return b.String()
}

var roles = []struct {
	name  string
	of    func(usage) counters
	bytes func(result) float64
}{
	{"ordinary member", func(u usage) counters { return u.ordinary }, func(r result) float64 { return r.memberBytes }},
	{"aggregator", func(u usage) counters { return u.aggregator }, func(r result) float64 { return r.memberBytes + r.extraBytes }},
}
