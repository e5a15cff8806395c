package golden

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

// documentedDefaults has the default of each numeric setting, as docs/reference.md gives it.
var documentedDefaults = map[string]any{
	"DrainOver":                   10 * time.Second,
	"Subset":                      64,
	"Queue.MaxCalls":              10_000,
	"Retry.BaseDelay":             10 * time.Millisecond,
	"Retry.MaxDelay":              2 * time.Second,
	"Retry.MaxRetryAfter":         10 * time.Second,
	"Budget.MaxRatio":             3.0,
	"Budget.Burst":                20.0,
	"Budget.Stipend":              10.0,
	"Breaker.Window":              10 * time.Second,
	"Breaker.MinRequests":         20,
	"Breaker.FailureRatio":        0.9,
	"Breaker.ConsecutiveFailures": 10,
}

// withoutOneDefault lists the settings whose default is no number that a program could write.
var withoutOneDefault = []string{
	// These are adaptive.
	"Queue.MaxWait", "Retry.MaxAttempts", "Budget.Ratio", "Breaker.OpenTimeout", "Breaker.AttemptTimeout",
	// These are off, or belong to a feature that is.
	"Await", "Retry.MinDelay", "Retry.AttemptTimeout", "Budget.MaxMembers", "Budget.PerSecond",
	"HealthCheck.Interval", "HealthCheck.Timeout", "HealthCheck.Port",
}

// writeDefault sets the field of c that has the given path to its documented default.
func writeDefault(c *failover.Config, path string) {
	field := reflect.ValueOf(c).Elem()
	for name := range strings.SplitSeq(path, ".") {
		field = field.FieldByName(name)
	}
	field.Set(reflect.ValueOf(documentedDefaults[path]))
}

// numericSettings returns the paths of the numbers in a struct and in the structs that it contains.
func numericSettings(config reflect.Type, prefix string) (paths []string) {
	for field := range config.Fields() {
		value := reflect.Zero(field.Type)
		if value.CanInt() || value.CanFloat() {
			paths = append(paths, prefix+field.Name)
		} else if value.Kind() == reflect.Struct {
			paths = append(paths, numericSettings(field.Type, prefix+field.Name+".")...)
		}
	}
	return paths
}

func TestEverySettingIsListed(t *testing.T) {
	for _, path := range numericSettings(reflect.TypeFor[failover.Config](), "") {
		if documentedDefaults[path] == nil && !slices.Contains(withoutOneDefault, path) {
			t.Errorf("add the default of %s to documentedDefaults", path)
		}
	}
}

// TestWritingADefaultChangesNoCall runs the scenarios that set nothing but a timeout with one documented
// default each, in turn. With SLOW=1, each runs with every one of them.
func TestWritingADefaultChangesNoCall(t *testing.T) {
	if testenv.RaceDetector {
		t.Skip("the race detector runs goroutines in a random order")
	}
	golden := readGoldenFile(t)
	requirePlatform(t, golden.platform)
	paths := slices.DeleteFunc(numericSettings(reflect.TypeFor[failover.Config](), ""), func(path string) bool { return documentedDefaults[path] == nil })
	all := slices.DeleteFunc(scenarios(), func(s scenario) bool { return s.setting != "defaults" && s.setting != "timeout" })
	for i, s := range all {
		if !testenv.Thorough() && !inQuickSample(i) {
			continue
		}
		want := golden.results[s.String()]
		for _, path := range sampleOf(paths, i) {
			s.written = path
			if got := s.confirmedResult(t, want); got != want {
				t.Errorf("%s with the default of %s:\n got %s\nwant %s", s, path, got, want)
			}
		}
	}
}

// sampleStride is how many scenarios share one run outside the soak.
const sampleStride = 4

// sampleOf returns the settings to write in the ith scenario.
func sampleOf(paths []string, i int) []string {
	if testenv.Slow() {
		return paths
	}
	if i%sampleStride != 0 {
		return nil
	}
	return paths[i/sampleStride%len(paths):][:1]
}
