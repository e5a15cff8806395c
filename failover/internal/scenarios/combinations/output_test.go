package combinations

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"strings"
)

// garbled has what packages fmt and slog print for a wrong verb, an invalid number or a panic.
var garbled = []string{"%!", "NaN", "Inf ", "PANIC", "!ERROR", "!BADKEY"}

// secret is the API key in the URLs of some endpoints.
const secret = "Hn4wQ7rKd2Xy9mB"

func (r *results) checkNoSecret(text string) {
	if i := strings.Index(text, secret); i >= 0 {
		r.violate("secret", "%.400s", text[max(i-200, 0):])
	}
}

// checkText formats values as a program would.
func (r *results) checkText(values ...any) {
	text := fmt.Sprint(values...)
	r.checkNoSecret(text)
	for _, word := range garbled {
		if i := strings.Index(text, word); i >= 0 {
			r.violate("output", "%.400s", text[max(i-200, 0):])
		}
	}
}

// checkViews prints, logs and encodes values as a program would.
func (r *results) checkViews(values ...any) {
	for _, v := range values {
		r.checkText(fmt.Sprintf("%+v", v), slog.AnyValue(v).Resolve())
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
