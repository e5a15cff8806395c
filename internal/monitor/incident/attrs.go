package incident

import (
	"encoding/json"
	"log/slog"
	"reflect"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
)

// Attrs returns the record as log attributes: all fields except Course, with the names and formats
// that they have in JSON. A line written by a slog.JSONHandler can therefore be decoded as a
// Record.
func Attrs(r *inspect.Incident) []slog.Attr { return attrs(reflect.ValueOf(*r)) }

// asJSON is a list that is JSON in text logs too. The usual form, "[a b]", would split a name that has a space.
type asJSON struct{ list any }

func (l asJSON) MarshalJSON() ([]byte, error) { return json.Marshal(l.list) }

func (l asJSON) String() string {
	text, _ := l.MarshalJSON() // The values of a record always encode.
	return string(text)
}

func attrs(v reflect.Value) (all []slog.Attr) {
	for i := range v.NumField() {
		name, option, _ := strings.Cut(v.Type().Field(i).Tag.Get("json"), ",")
		switch x := v.Field(i); {
		case name == "course", option != "" && x.IsZero():
		case x.Kind() == reflect.Struct && x.Type() != reflect.TypeFor[time.Time]():
			all = append(all, slog.GroupAttrs(name, attrs(x)...))
		case x.Kind() == reflect.String: // A text handler would call the String method of a Cause.
			all = append(all, slog.String(name, x.String()))
		case x.Kind() == reflect.Slice:
			all = append(all, slog.Any(name, asJSON{x.Interface()}))
		default:
			all = append(all, slog.Any(name, x.Interface()))
		}
	}
	return all
}
