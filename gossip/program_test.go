package gossip

import (
	"strings"
	"testing"

	"github.com/murmuration-go/murmuration/gossip/internal/roster"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
)

func TestProgramOf(t *testing.T) {
	for path, want := range map[string]string{
		"/usr/bin/checkout":            "checkout",
		"./checkout":                   "checkout",
		"checkout.v2":                  "checkout.v2",
		"nightly.EXE":                  "nightly",
		".exe":                         ".exe",
		"/opt/the shop":                "the-shop",
		"shop\x1b[2J\xff\u202e":        "shop-[2J--",
		"":                             ".",
		"/":                            "/",
		strings.Repeat("x", 100):       strings.Repeat("x", 64),
		"x" + strings.Repeat("é", 100): "x" + strings.Repeat("é", 31),
	} {
		got := programOf(path)
		if got != want || !roster.IsProgram(got) {
			t.Errorf("%q: %q, want %q", path, got, want)
		}
	}
}

// TestProgramsAreAnnounced checks that all members know the program of each.
func TestProgramsAreAnnounced(t *testing.T) {
	a := join(t, Config{Program: "checkout"})
	b := join(t, Config{Seeds: []string{a.Addr()}})
	for _, m := range []*hooked{a, b} {
		clustertest.Poll(t, "both programs", func() bool {
			is := map[string]string{}
			for _, m := range m.Members() {
				is[m.Name] = m.Program
			}
			return is[a.name] == "checkout" && is[b.name] == "gossip.test"
		})
	}
}
