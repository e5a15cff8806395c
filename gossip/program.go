package gossip

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"

	"github.com/murmuration-go/murmuration/gossip/internal/roster"
)

// defaultProgram returns the default of Config.Program. It prefers the name by which the program
// was started to the executable's, which may be a versioned file behind a symbolic link.
func defaultProgram() string {
	if len(os.Args) > 0 && os.Args[0] != "" {
		return programOf(os.Args[0])
	}
	file, _ := os.Executable()
	return programOf(file)
}

// programOf derives a program name from a path. Invalid characters become hyphens.
func programOf(path string) string {
	base := filepath.Base(path)
	name := base
	if ext := filepath.Ext(base); strings.EqualFold(ext, ".exe") {
		name = cmp.Or(strings.TrimSuffix(base, ext), base)
	}
	name = strings.Map(func(c rune) rune {
		if roster.InProgram(c) {
			return c
		}
		return '-'
	}, name)
	return strings.ToValidUTF8(name[:min(len(name), roster.MaxProgram)], "") // truncation may split a rune
}
