package incident

import (
	"log/slog"
	"reflect"
	"strings"
	"time"
)

// Attrs returns the attributes of a log line about the record: all of its fields but Course, by the
// names and in the format that they have in JSON. So a line that a slog.JSONHandler writes can be read
// as a Record.
func (r *Record) Attrs() []slog.Attr { return attrs(reflect.ValueOf(*r)) }

func attrs(v reflect.Value) (all []slog.Attr) {
	for i := range v.NumField() {
		name, option, _ := strings.Cut(v.Type().Field(i).Tag.Get("json"), ",")
		switch x := v.Field(i); {
		case name == "course", option != "" && x.IsZero():
		case x.Kind() == reflect.Struct && x.Type() != reflect.TypeFor[time.Time]():
			all = append(all, slog.GroupAttrs(name, attrs(x)...))
		default:
			all = append(all, slog.Any(name, x.Interface()))
		}
	}
	return all
}
