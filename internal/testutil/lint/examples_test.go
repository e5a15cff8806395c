package lint

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var clusterName = regexp.MustCompile(`Cluster:\s+"([a-z-]+)"`)

// TestExamplesApart checks that each example has its own cluster. Otherwise two that run on a host
// at the same time may merge.
func TestExamplesApart(t *testing.T) {
	folders := map[string]string{}
	err := filepath.WalkDir("../../../examples", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		source, err := os.ReadFile(path)
		for _, m := range clusterName.FindAllStringSubmatch(string(source), -1) {
			folder := filepath.Dir(path)
			if other := folders[m[1]]; other != "" && other != folder {
				t.Errorf("%s and %s are both in the cluster %q", other, folder, m[1])
			}
			folders[m[1]] = folder
		}
		return err
	})
	if err != nil || len(folders) < 5 {
		t.Errorf("%d clusters, %v", len(folders), err)
	}
}

// TestSamplesToCopy checks the starter samples for omissions that the compiler cannot detect.
// Without the translation of names the alerts may find no metrics, and without a key Join fails.
func TestSamplesToCopy(t *testing.T) {
	for _, file := range []string{"docs/observability.md", "examples/observe/moved/main.go"} {
		for _, want := range []string{"prometheus.WithTranslationStrategy(otlptranslator.UnderscoreEscapingWithSuffixes)", ", otel.WithFewMetrics())"} {
			if !strings.Contains(read(t, file), want) {
				t.Errorf("%s lacks %s", file, want)
			}
		}
	}
	keyed := regexp.MustCompile(`FromEnvironment\(\)|Keys:|AllowPlaintext:`)
	for _, p := range allPages(t) {
		all, _ := p.fences(t)
		for _, f := range all {
			if strings.Contains(f.code, "gossip.Join(") && !keyed.MatchString(f.code) {
				t.Errorf("%s:%d: this block joins a cluster without a key", p.file, f.line)
			}
		}
	}
}
