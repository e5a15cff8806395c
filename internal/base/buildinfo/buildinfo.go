// Package buildinfo reports which release of this module a program was built with.
package buildinfo

import (
	"runtime/debug"
	"sync"
)

const module = "github.com/murmuration-go/murmuration"

// Version returns the version of this module in the running program, such as "v1.2.3". It returns
// "" for a build from a checkout, whose contents are unknown.
var Version = sync.OnceValue(func() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return ""
	}
	return version(info)
})

func version(info *debug.BuildInfo) string {
	for _, m := range append(info.Deps, &info.Main) {
		if m.Path == module && m.Replace == nil && m.Version != "(devel)" {
			return m.Version
		}
	}
	return ""
}
