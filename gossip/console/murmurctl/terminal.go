package main

import (
	"io"
	"strings"

	"github.com/murmuration-go/murmuration/internal/base/textutil"
)

// terminal is a writer that replaces control characters, so that names cannot inject escape
// sequences. Each Write must consist of whole characters.
type terminal struct{ to io.Writer }

func (t terminal) Write(text []byte) (int, error) {
	lines := strings.Split(string(text), "\n")
	for i := range lines {
		lines[i] = textutil.Printable(lines[i])
	}
	if _, err := io.WriteString(t.to, strings.Join(lines, "\n")); err != nil {
		return 0, err
	}
	return len(text), nil
}
