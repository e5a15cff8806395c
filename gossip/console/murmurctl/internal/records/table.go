package records

import (
	"bytes"
	"encoding/csv"
	"fmt"
	"slices"
	"strings"

	"github.com/murmuration-go/murmuration/gossip"
)

// table describes a CSV file with one column for each field of a record. Log stores export parsed
// lines in this form.
type table struct {
	comma rune
	names []string
	group string // common prefix of the record's column names
}

// maxRowLines is the number of lines that a row with line breaks in its cells may span.
const maxRowLines = 200

// tableOf parses a line as the header of a table. It returns nil if the line is not a header.
func tableOf(line []byte) *table {
	for _, comma := range ",;\t" {
		names := cells(line, comma)
		for i, name := range names {
			names[i] = strings.TrimSpace(name)
		}
		for _, name := range names {
			if group, ok := strings.CutSuffix(name, "lowest_phi"); ok && slices.Contains(names, group+"service") && slices.Contains(names, group+"began") {
				return &table{comma, names, group}
			}
		}
	}
	return nil
}

func cells(line []byte, comma rune) []string {
	r := csv.NewReader(bytes.NewReader(line))
	r.Comma = comma
	r.LazyQuotes = true
	all, err := r.Read()
	if err != nil {
		return nil
	}
	return all
}

// cells returns the values of a row, or nil if the line has too few separators for half a row.
func (t *table) cells(line []byte) []string {
	if bytes.Count(line, []byte(string(t.comma))) < len(t.names)/2 {
		return nil
	}
	return cells(line, t.comma)
}

// row finds the record in a row. It returns false if the line is not a row of the table.
func (t *table) row(line []byte) (f findings, ok bool) {
	values := t.cells(line)
	if len(values) != len(t.names) {
		return oneRecord(gossip.Incident{}, errDamaged), t.isTruncatedRecord(values)
	}
	f = inRow(line, 0)
	if !f.empty() { // another cell has the whole line
		return f, true
	}
	all := pairs{}
	for i, name := range t.names {
		all[name] = strings.TrimSpace(values[i])
		if all[name] == "-" { // Kibana's placeholder for a missing value
			all[name] = ""
		}
	}
	if all[t.group+"lowest_phi"] == "" && all[t.group+"began"] == "" { // a log line that is not a record
		return f, true
	}
	r, err := all.record(t.group)
	if err != nil {
		err = fmt.Errorf("%w; export the lines as they were logged, or as JSON", err)
	}
	return oneRecord(r, err), true
}

// isTruncatedRecord reports whether the values are the beginning of a record's row.
func (t *table) isTruncatedRecord(values []string) bool {
	for i, value := range values[:min(len(values), len(t.names))] {
		if name, ok := strings.CutPrefix(t.names[i], t.group); ok && slices.Contains([]string{"began", "decided", "ended"}, name) {
			if at, err := parseTime(value); err == nil && at.Year() > 2000 { // any number parses as a Unix time
				return true
			}
		}
	}
	return false
}

// inLine finds the records in a line that may be a row.
func (t *table) inLine(line []byte, depth int) findings {
	if f, ok := t.row(line); ok {
		return f
	}
	return inLine(line, depth)
}

// rows returns the row that begins with line, joining further lines if its cells contain line
// breaks. If the lines do not form a row, it returns them separately.
func (t *table) rows(line []byte, l *lines) [][]byte {
	read := [][]byte{line}
	row := slices.Clone(line)
	for bytes.Count(row, []byte(`"`))%2 != 0 {
		next, err := l.next()
		if err != nil || len(read) == maxRowLines {
			return read
		}
		read = append(read, next)
		row = append(row, next...)
	}
	if len(t.cells(row)) != len(t.names) {
		return read
	}
	return [][]byte{row}
}
