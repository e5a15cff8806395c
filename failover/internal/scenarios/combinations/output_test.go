package combinations

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
)

// garbled has what packages fmt and slog print for a wrong verb, an invalid number or a panic.
var garbled = []string{"%!", "NaN", "Inf ", "PANIC", "!ERROR", "!BADKEY"}

// checkText formats values as a program would.
func (r *results) checkText(values ...any) {
	text := fmt.Sprint(values...)
	for _, word := range garbled {
		if i := strings.Index(text, word); i >= 0 {
			r.violate("output", "%.400s", text[max(i-200, 0):])
		}
	}
}

// checkJSON encodes values as a program would.
func (r *results) checkJSON(values ...any) {
	for _, v := range values {
		encoded, err := json.Marshal(v)
		if err != nil {
			r.violate("output", "%T: %v", v, err)
		}
		r.checkText(string(encoded))
	}
}

// libraryLog checks the lines that the library logs.
type libraryLog struct{ *results }

func (l libraryLog) Write(line []byte) (int, error) {
	l.checkText(string(line))
	l.checkNotClosed("the line " + string(bytes.TrimSpace(line)))
	return len(line), nil
}

// serverLog reports the panics from which an HTTP server recovers.
type serverLog struct{ *results }

func (l serverLog) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte("panic")) {
		l.violate("panic", "%s", line)
	}
	return len(line), nil
}
