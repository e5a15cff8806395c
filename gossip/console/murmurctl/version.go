package main

import (
	"context"
	"fmt"
	"io"
	"runtime"
	"runtime/debug"

	"github.com/murmuration-go/murmuration/internal/base/buildinfo"
)

// version prints the module version and the commit that murmurctl was built from, as far as the Go
// toolchain has recorded them.
func version(_ context.Context, args []string, out, errs io.Writer) error {
	if err := newFlags("version", errs).parse(args); err != nil {
		return err
	}
	var settings []debug.BuildSetting
	if info, ok := debug.ReadBuildInfo(); ok {
		settings = info.Settings
	}
	fmt.Fprintf(out, "murmurctl %s %s %s/%s\n", describeBuild(buildinfo.Version(), settings), runtime.Version(), runtime.GOOS, runtime.GOARCH)
	return nil
}

func describeBuild(version string, settings []debug.BuildSetting) string {
	if version == "" {
		version = "devel"
	}
	var commit, modified string
	for _, s := range settings {
		switch {
		case s.Key == "vcs.revision":
			commit = s.Value
		case s.Key == "vcs.modified" && s.Value == "true":
			modified = ", modified"
		}
	}
	if commit == "" {
		return version
	}
	return fmt.Sprintf("%s (commit %.12s%s)", version, commit, modified)
}
