package rootcause

import (
	"context"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"
)

// A sample is the value of one series at one scrape. That of a histogram is its count.
type sample struct {
	pod    *pod
	metric string
	labels attribute.Set
	value  float64
}

type samples []sample

func (s sample) label(key string) string { return labelOf(s.labels, key) }

func labelOf(labels attribute.Set, key string) string {
	v, _ := labels.Value(attribute.Key(key))
	return v.AsString()
}

func (all samples) named(metric string) samples {
	return filter(all, func(s sample) bool { return s.metric == metric })
}

func (all samples) sum() (sum float64) {
	for _, s := range all {
		sum += s.value
	}
	return sum
}

func (all samples) sumBy(label string) map[string]float64 {
	sums := map[string]float64{}
	for _, s := range all {
		sums[s.label(label)] += s.value
	}
	return sums
}

func (p *pod) scrape() (all samples) {
	var data metricdata.ResourceMetrics
	if err := p.metrics.Collect(context.Background(), &data); err != nil {
		panic(err)
	}
	for _, scope := range data.ScopeMetrics {
		for _, m := range scope.Metrics {
			switch d := m.Data.(type) {
			case metricdata.Histogram[float64]:
				for _, x := range d.DataPoints {
					all = append(all, sample{p, m.Name, x.Attributes, float64(x.Count)})
				}
			case metricdata.Sum[int64]:
				all = appendPoints(all, p, m.Name, d.DataPoints)
			case metricdata.Gauge[int64]:
				all = appendPoints(all, p, m.Name, d.DataPoints)
			case metricdata.Gauge[float64]:
				all = appendPoints(all, p, m.Name, d.DataPoints)
			}
		}
	}
	return all
}

func appendPoints[N int64 | float64](all samples, p *pod, metric string, points []metricdata.DataPoint[N]) samples {
	for _, x := range points {
		all = append(all, sample{p, metric, x.Attributes, float64(x.Value)})
	}
	return all
}
