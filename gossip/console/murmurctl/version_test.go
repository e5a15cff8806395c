package main

import (
	"runtime"
	"runtime/debug"
	"strings"
	"testing"
)

func TestVersion(t *testing.T) {
	for _, command := range []string{"version", "-version", "--version"} {
		status, out, errs := ctl(t, command)
		if status != 0 || !strings.HasPrefix(out, "murmurctl ") || !strings.Contains(out, runtime.Version()) {
			t.Errorf("%s: %d, %s%s", command, status, out, errs)
		}
	}
	checkout := []debug.BuildSetting{{Key: "vcs.revision", Value: "0123456789abcdef"}, {Key: "vcs.modified", Value: "true"}}
	if got := describeBuild("", checkout); got != "devel (commit 0123456789ab, modified)" {
		t.Errorf("built from a checkout: %s", got)
	}
	if got := describeBuild("v1.2.3", nil); got != "v1.2.3" {
		t.Errorf("built from a release: %s", got)
	}
}
