package buildinfo

import (
	"runtime/debug"
	"testing"
)

func TestVersion(t *testing.T) {
	other := &debug.Module{Path: "example.com/other", Version: "v2.0.0"}
	ours := debug.Module{Path: module, Version: "v1.2.3"}
	replaced := ours
	replaced.Replace = &debug.Module{Path: "../murmuration"}
	for _, tc := range []struct {
		name string
		info debug.BuildInfo
		want string
	}{
		{"a program that requires it", debug.BuildInfo{Main: *other, Deps: []*debug.Module{other, &ours}}, "v1.2.3"},
		{"a program that replaces it by a checkout", debug.BuildInfo{Main: *other, Deps: []*debug.Module{&replaced}}, ""},
		{"a command of this module, installed", debug.BuildInfo{Main: ours, Deps: []*debug.Module{other}}, "v1.2.3"},
		{"a command of this module, built in a checkout", debug.BuildInfo{Main: debug.Module{Path: module, Version: "(devel)"}}, ""},
		{"a program without it", debug.BuildInfo{Main: *other}, ""},
	} {
		if got := version(&tc.info); got != tc.want {
			t.Errorf("%s: %q, want %q", tc.name, got, tc.want)
		}
	}
}
