package main

import (
	"io"
	"strings"
	"testing"

	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
)

// TestScraped checks that with the exporter "prometheus" every member serves its own metrics, under
// the names that the alerts in examples/kubernetes use.
func TestScraped(t *testing.T) {
	s := shortened()
	s.exporter = "prometheus"
	f, _ := launch(t, s)
	if len(f.metrics) != s.members {
		t.Fatalf("%d members serve metrics, not %d", len(f.metrics), s.members)
	}
	for _, url := range f.metrics {
		clustertest.Poll(t, "the metrics at "+url, func() bool {
			r, err := pages.Get(url)
			if err != nil {
				t.Fatal(err)
			}
			defer r.Body.Close()
			page, err := io.ReadAll(r.Body)
			if err != nil {
				t.Fatal(err)
			}
			for _, series := range []string{
				`murmuration_client_call_duration_seconds_count{murmuration_service="payments"}`,
				`murmuration_endpoint_phi_ratio{murmuration_endpoint="payments-a",murmuration_service="payments"} `,
				`murmuration_cluster_mode_ratio{murmuration_mode="coordinated"} `,
				`murmuration_cluster_split_suspected_ratio `,
			} {
				if !strings.Contains(string(page), "\n"+series) {
					return false
				}
			}
			return true
		})
	}
}
