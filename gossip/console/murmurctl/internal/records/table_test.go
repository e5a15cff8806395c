package records

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/inspect"
)

// flat returns the fields of a record as log stores keep them, such as calls.wanted.
func flat(t *testing.T, r *gossip.Incident) map[string]string {
	t.Helper()
	var fields map[string]json.RawMessage
	if err := json.Unmarshal([]byte(logged(t, r, false, nil)), &fields); err != nil {
		t.Fatal(err)
	}
	all := pairs{}
	all.add("", fields)
	return all
}

// TestTable reads exports that have a column for each field, and rows for other lines of the log.
func TestTable(t *testing.T) {
	want := []gossip.Incident{record(1), record(2), record(3)}
	want[1].Service, want[2].Service = `café "1"; 2, 3`, "日本"
	want[1].Evidence, want[1].Zone, want[1].Would = inspect.Evidence{}, "", inspect.ShadowCalls{}
	columns := map[string]string{"message": ""}
	for i := range want {
		maps.Copy(columns, flat(t, &want[i]))
	}
	names := slices.Sorted(maps.Keys(columns))
	for _, comma := range ",;\t" {
		for way, name := range map[string]func(string) string{
			"dots":    func(s string) string { return s },
			"a group": func(s string) string { return "json." + s },
			"no dots": func(s string) string { return strings.ReplaceAll(s, ".", "_") },
		} {
			for _, none := range []string{"", "-"} {
				write := func(cell func(column string) string) string {
					var all []string
					for _, c := range names {
						all = append(all, cell(c))
					}
					return row(t, comma, all...)
				}
				file := write(name)
				for i := range want {
					fields := flat(t, &want[i])
					file += write(func(c string) string {
						if c == "message" {
							return "a\nb\"c\n"
						} else if text := fields[c]; text != "" {
							return text
						}
						return none
					})
					file += write(func(string) string { return none })
				}
				alone := file[:strings.Index(file, "shop-1/2")] // the header, the first record, and another line of the log
				alone = alone[:strings.LastIndex(alone, "\n")+1]
				logs := logged(t, &want[1], false, nil) + `{"a":` + strings.Repeat("1,", 40) + "}\n" + logged(t, &want[2], true, nil)
				for name, file := range map[string]string{"one file": file, "two files in one": file + enc(t, want[0], "") + file, "a table and a log": alone + logs} {
					var s Set
					if err := s.Read("saved.csv", strings.NewReader(file)); err != nil || s.Broken > 0 {
						t.Errorf("%q, %s, %s: %v, %v", comma, way, name, err, s.FirstBroken)
					}
					if got := s.All(); !reflect.DeepEqual(got, want) {
						t.Errorf("%q, %s, %s:\n%+v\nwant\n%+v", comma, way, name, got, want)
					}
				}
			}
		}
	}
}

// TestDamagedTable reads a truncated row, and times and numbers in a spreadsheet's display format.
func TestDamagedTable(t *testing.T) {
	one, two := record(1), record(2)
	fields, next := flat(t, &one), flat(t, &two)
	names := slices.Sorted(maps.Keys(fields))
	line := func(fields map[string]string) string {
		var all []string
		for _, name := range names {
			all = append(all, fields[name])
		}
		return row(t, ',', all...)
	}
	header, good := row(t, ',', names...), line(next)
	whole := line(fields)
	for what, bad := range map[string]string{
		"half a row":      whole[:len(whole)*3/4] + "\n",
		"an open quote":   whole[:len(whole)*3/4] + ",\"x\n",
		"a local time":    strings.Replace(whole, fields["began"], `"Dec 15, 2026 @ 14:02:11.000"`, 1),
		"a decimal comma": strings.Replace(whole, ","+fields["lowest_phi"]+",", `,"0,05",`, 1),
	} {
		var s Set
		err := s.Read("saved.csv", strings.NewReader(header+bad+good))
		if got := s.All(); err != nil || len(got) != 1 || got[0].ID != two.ID || s.Broken != 1 || !strings.Contains(fmt.Sprint(s.FirstBroken), "line 2: ") {
			t.Errorf("%s: %v, %d records, %d broken: %v", what, err, len(got), s.Broken, s.FirstBroken)
		}
	}
}
