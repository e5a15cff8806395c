package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/inspect"
)

// BenchmarkReport reads a log and writes both forms of the report. The time per record should not
// depend on the number of records.
func BenchmarkReport(b *testing.B) {
	for _, shape := range []struct {
		name    string
		spacing time.Duration // between the starts of records; above 1 s, each is its own incident
		write   func(log *bytes.Buffer, record []byte)
		end     string
		cause   inspect.RootCause
	}{
		{name: "many incidents", spacing: 10 * time.Second, write: func(log *bytes.Buffer, r []byte) { fmt.Fprintf(log, "%s\n", r) }},
		{name: "one incident", write: func(log *bytes.Buffer, r []byte) { fmt.Fprintf(log, "%s\n", r) }},
		{
			name: "one root cause", cause: inspect.RootCause{Kind: "service", Service: "payments", LookAt: "payments", Affected: []string{"shop"}},
			write: func(log *bytes.Buffer, r []byte) { fmt.Fprintf(log, "%s\n", r) },
		},
		{name: "one line", write: func(log *bytes.Buffer, r []byte) { log.Write(r) }, end: "{\n"},
		{name: "split lines", write: func(log *bytes.Buffer, r []byte) {
			fmt.Fprintf(log, "2026-01-05T08:00:00Z stderr P %s\n2026-01-05T08:00:00Z stderr F %s\n", r[:100], r[100:])
		}},
	} {
		for _, n := range []int{10_000, 100_000} {
			b.Run(fmt.Sprintf("%s/%d", shape.name, n), func(b *testing.B) {
				var log bytes.Buffer
				now := time.Now()
				for i := range n {
					began := now.Add(-time.Minute - time.Duration(i)*shape.spacing)
					record, err := json.Marshal(gossip.Incident{
						Version: 1, ID: fmt.Sprint(i), Member: fmt.Sprint("shop-", i), Service: "payments", Endpoint: "eu",
						Began: began, Ended: began.Add(time.Second), Calls: inspect.IncidentCalls{Wanted: 10, Attempts: 10, Failed: 5}, RootCause: shape.cause,
					})
					if err != nil {
						b.Fatal(err)
					}
					shape.write(&log, record)
				}
				dir := b.TempDir()
				file := filepath.Join(dir, "log")
				if err := os.WriteFile(file, append(log.Bytes(), shape.end...), 0o600); err != nil {
					b.Fatal(err)
				}
				for b.Loop() {
					var out bytes.Buffer
					err := writeReport(b.Context(), []string{"-html", filepath.Join(dir, "report.html"), file}, &out, io.Discard)
					if err != nil || bytes.Contains(out.Bytes(), []byte("About the records")) {
						b.Fatalf("the log was not read completely: %v\n%.500s", err, out.Bytes())
					}
				}
				b.ReportMetric(float64(b.Elapsed().Microseconds())/float64(b.N*n), "µs/record")
			})
		}
	}
}
