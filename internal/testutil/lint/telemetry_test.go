package lint

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/metric/noop"

	"github.com/murmuration-go/murmuration/otel"
)

// metricLine matches the line in which package otel creates an instrument, with the name and the
// attributes of its metric. The package's own tests check what it records.
var metricLine = regexp.MustCompile(`= m\.\w+\("(murmuration\.[a-z_.]+)"(?:.* /\* by (.*) \*/)?`)

// otelSource returns the source of package otel, without its tests.
func otelSource(t *testing.T) (all string) {
	sources(t, func(file, text string) {
		if strings.HasPrefix(file, "otel/") && !strings.HasSuffix(file, "_test.go") {
			all += text
		}
	})
	return all
}

// TestMetricsTable generates the table of metrics in docs/reference.md from the instruments of
// package otel.
func TestMetricsTable(t *testing.T) {
	attributes := map[string]string{}
	for _, m := range metricLine.FindAllStringSubmatch(otelSource(t), -1) {
		attributes[m[1]] = m[2]
	}
	var all instruments
	if _, err := otel.New(otel.WithMeterProvider(provider{meter: &all})); err != nil {
		t.Fatal(err)
	}
	if len(all.told) != len(attributes) || len(all.told) < 40 {
		t.Errorf("package otel has %d metrics, and %d in its source", len(all.told), len(attributes))
	}
	slices.SortFunc(all.told, func(a, b instrument) int { return cmp.Compare(a.name, b.name) })
	table := "| metric (unit) by attributes | what it is |\n|---|---|\n"
	for _, i := range all.told {
		with, known := attributes[i.name]
		if !known {
			t.Errorf("the source of package otel does not have %s", i.name)
		}
		if with != "" {
			with = " by " + with
		}
		if !strings.HasPrefix(i.unit, "{") { // A unit in braces only repeats the description.
			with = " (" + i.unit + ")" + with
		}
		table += fmt.Sprintf("| `%s`%s | %s |\n", i.name, with, i.description)
	}
	made(t, "docs/reference.md", "metrics", table)
}

// TestFewMetrics compares the metrics that otel.WithFewMetrics keeps with those that on-call
// engineers need: the metrics of the alerts, of the dashboard's variables and its row "Calls", and
// of the first table of docs/reference.md.
func TestFewMetrics(t *testing.T) {
	between := func(file, from, to string) string {
		_, text, begins := strings.Cut(read(t, file), from)
		text, _, ends := strings.Cut(text, to)
		if !begins || !ends {
			t.Errorf("%s has nothing between %q and %q", file, from, to)
		}
		return text
	}
	const dashboard = "examples/observe/grafana.json"
	asked := read(t, "examples/kubernetes/monitoring.yaml") + between(dashboard, `"title": "Calls"`, `"title": "Retries"`) +
		between(dashboard, `"templating"`, "\n  }") + strings.ReplaceAll(between("docs/reference.md", "| if you watch only a few |", "\n\n"), ".", "_")
	var all, few instruments
	if _, err := otel.New(otel.WithMeterProvider(provider{meter: &all})); err != nil {
		t.Fatal(err)
	}
	if _, err := otel.New(otel.WithMeterProvider(provider{meter: &few}), otel.WithFewMetrics()); err != nil {
		t.Fatal(err)
	}
	if len(few.told) == 0 {
		t.Error("nothing is left")
	}
	for _, i := range all.told {
		inPrometheus := regexp.MustCompile(`\b` + strings.ReplaceAll(i.name, ".", "_") + `(_ratio|_total|_seconds(_count|_bucket)?)?\b`)
		if kept, needed := slices.Contains(few.told, i), inPrometheus.MatchString(asked); kept != needed {
			t.Errorf("%s: somebody needs it: %v; it is kept: %v", i.name, needed, kept)
		}
	}
}

// TestAttributesTable generates the table of attributes in docs/reference.md from the comments in
// otel/keys.go.
func TestAttributesTable(t *testing.T) {
	f, err := parser.ParseFile(token.NewFileSet(), "../../../otel/keys.go", nil, parser.ParseComments)
	if err != nil {
		t.Fatal(err)
	}
	table := "| attribute | meaning |\n|---|---|\n"
	for _, decl := range f.Decls {
		group, ok := decl.(*ast.GenDecl)
		if !ok || !strings.HasPrefix(group.Doc.Text(), "Attributes of ") {
			continue
		}
		for _, spec := range group.Specs {
			key := spec.(*ast.ValueSpec)
			call, ok := key.Values[0].(*ast.CallExpr)
			if !ok {
				continue // a name of the semantic conventions
			}
			name, err := strconv.Unquote(call.Args[0].(*ast.BasicLit).Value)
			if err != nil || key.Comment.Text() == "" {
				t.Errorf("otel/keys.go does not say what %s is (%v)", name, err)
			}
			table += fmt.Sprintf("| `%s` | %s |\n", name, strings.TrimSpace(key.Comment.Text()))
		}
	}
	made(t, "docs/reference.md", "attributes", table)
}

// instruments is a meter that records the metadata of its instruments.
type instruments struct {
	noop.Meter
	told []instrument
}

type instrument struct{ name, unit, description string }

type provider struct {
	noop.MeterProvider
	meter *instruments
}

func (p provider) Meter(string, ...metric.MeterOption) metric.Meter { return p.meter }

func (i *instruments) tell(name string, c interface {
	Unit() string
	Description() string
}) {
	i.told = append(i.told, instrument{name, c.Unit(), c.Description()})
}

func (i *instruments) Int64Counter(name string, o ...metric.Int64CounterOption) (metric.Int64Counter, error) {
	i.tell(name, metric.NewInt64CounterConfig(o...))
	return noop.Int64Counter{}, nil
}

func (i *instruments) Float64Counter(name string, o ...metric.Float64CounterOption) (metric.Float64Counter, error) {
	i.tell(name, metric.NewFloat64CounterConfig(o...))
	return noop.Float64Counter{}, nil
}

func (i *instruments) Float64Histogram(name string, o ...metric.Float64HistogramOption) (metric.Float64Histogram, error) {
	i.tell(name, metric.NewFloat64HistogramConfig(o...))
	return noop.Float64Histogram{}, nil
}

func (i *instruments) Int64ObservableCounter(name string, o ...metric.Int64ObservableCounterOption) (metric.Int64ObservableCounter, error) {
	i.tell(name, metric.NewInt64ObservableCounterConfig(o...))
	return noop.Int64ObservableCounter{}, nil
}

func (i *instruments) Int64ObservableGauge(name string, o ...metric.Int64ObservableGaugeOption) (metric.Int64ObservableGauge, error) {
	i.tell(name, metric.NewInt64ObservableGaugeConfig(o...))
	return noop.Int64ObservableGauge{}, nil
}

func (i *instruments) Float64ObservableGauge(name string, o ...metric.Float64ObservableGaugeOption) (metric.Float64ObservableGauge, error) {
	i.tell(name, metric.NewFloat64ObservableGaugeConfig(o...))
	return noop.Float64ObservableGauge{}, nil
}
