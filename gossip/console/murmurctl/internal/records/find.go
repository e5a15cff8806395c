package records

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/gossip/console/murmurctl/internal/logsummary"
)

const (
	mostNested = 32  // JSON values and texts, one within the other, as log stores and container runtimes wrap them
	mostTries  = 100 // places in a line at which a JSON value may seem to begin
)

var errDamaged = errors.New("the record is cut off or damaged")

// found is what a part of a log has: records, and what is wrong with others.
type found struct {
	records []gossip.Incident
	faults  []error
	tooLong bool              // the line exceeds maxLine, so it was not searched for records
	told    bool              // it has none, but tells of trouble with a service or an endpoint
	says    []logsummary.Line // what a log says of services, for people
}

func (f *found) add(more found) {
	f.records = append(f.records, more.records...)
	f.faults = append(f.faults, more.faults...)
}

func (f *found) empty() bool { return len(f.records)+len(f.faults) == 0 }

// one returns what reading a single record has led to.
func one(r gossip.Incident, err error) found {
	if err != nil {
		return found{faults: []error{err}}
	}
	return found{records: []gossip.Incident{r}}
}

// signs are what tells a text about incidents from others. All records have the first one, unless they are cut off.
var signs = [][]byte{
	[]byte("lowest_phi"), []byte("found_by"), []byte("record of an incident of an endpoint"), []byte(fileSign),
	numbered("lowest_phi", ","), numbered("lowest_phi", ", "),
}

// numbered returns a text as the numbers of its bytes. So journalctl writes a message that has colours in JSON.
func numbered(text, comma string) []byte {
	all := make([]string, len(text))
	for i := range all {
		all[i] = strconv.Itoa(int(text[i]))
	}
	return []byte(strings.Join(all, comma))
}

// fileSign is how each line of gossip.Config.IncidentFile begins.
const fileSign = `{"version":1,"id":`

// warnings are in the lines at level Warn that a log has when an incident begins. Its record comes when it is over, at level Info, or
// at level Debug where the log is for people.
var warnings = [][]byte{
	[]byte(" calls failed"), []byte(" calls got no good answer"), []byte("lets only part of the calls to an endpoint through"), []byte("allows no retries to an endpoint"),
	[]byte("throttles calls to an endpoint"), []byte("an endpoint is ejected"),
	[]byte("first attempts avoid an endpoint"), []byte(" had to wait in the queue"), []byte(" had to wait for room"),
}

// without returns what there is to say of a text without a record.
func without(text []byte) found {
	f := found{told: slices.ContainsFunc(warnings, func(w []byte) bool { return bytes.Contains(text, w) })}
	if f.told {
		if l, ok := logsummary.Read(text); ok {
			f.says = []logsummary.Line{l}
		}
	}
	return f
}

func signed(text []byte) bool {
	return slices.ContainsFunc(signs, func(sign []byte) bool { return bytes.Contains(text, sign) })
}

var (
	errPacked = errors.New("compressed data follows text, because files of both kinds were joined; give murmurctl their names instead, as in murmurctl report a.jsonl b.jsonl.gz")
	errMixed  = errors.New("a part of this file is in UTF-16, and another one is not, as when PowerShell appends to a file with >>; save each part as a file of its own")
)

// asUTF16 is a sign as UTF-16 has it, and asPairs are signs in UTF-8 that were read as if they were UTF-16.
var (
	asUTF16 = []byte("l\x00o\x00w\x00e\x00s\x00t\x00_\x00p\x00h\x00i")
	asPairs = [][]byte{paired("lowest_phi"), paired("owest_ph")}
)

func paired(text string) []byte {
	var all []rune
	for i := 0; i < len(text); i += 2 {
		all = append(all, rune(text[i])|rune(text[i+1])<<8)
	}
	return []byte(string(all))
}

// alien returns what is wrong with a line that is of another kind than the lines before it.
func alien(line []byte) error {
	switch {
	case bytes.HasPrefix(line, []byte("\x1f\x8b\x08")):
		return errPacked
	case bytes.Contains(line, asUTF16), bytes.Contains(line, asPairs[0]), bytes.Contains(line, asPairs[1]):
		return errMixed
	}
	return nil
}

// scan takes what each line of a text has, or each JSON value that takes several lines.
func scan(text *bufio.Reader, depth int, take func(line int, f found)) error {
	l := &lines{in: text, tooLong: func(n int) { take(n, found{tooLong: true}) }}
	var t *table
	for {
		line, err := l.next()
		n := l.n
		switch {
		case errors.Is(err, errLong):
			if signed(line) {
				take(n, found{faults: []error{errLong}})
			}
			continue
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		}
		if err := alien(line); err != nil {
			take(n, found{faults: []error{err}})
			continue
		}
		if signed(line) {
			if head := tableOf(line); head != nil {
				t = head
				continue
			}
		}
		if t != nil {
			rows := t.rows(line, l)
			last := len(rows) - 1
			for i, line := range rows[:last] {
				take(n+i, t.inLine(line, depth))
			}
			line, n = rows[last], n+last
			if f, ok := t.row(line); ok {
				take(n, f)
				continue
			}
		}
		for opens(line) {
			value, rest, read := l.value(line)
			if value != nil {
				take(n, inValue(value, depth))
				line, n = rest, l.n
				continue
			}
			last := len(read) - 1
			for i, line := range read[:last] {
				take(n+i, inLine(line, depth))
			}
			line, n = read[last], n+last
			if last == 0 {
				break
			}
		}
		take(n, inLine(line, depth))
	}
}

// inLine finds the records in a line: JSON values, alone or behind a prefix, a row of CSV with one of them, or the
// text that slog writes.
func inLine(line []byte, depth int) (f found) {
	if !signed(line) {
		return without(line)
	}
	if depth > mostNested {
		return one(gossip.Incident{}, errDamaged)
	}
	if f = withJSON(line, depth); !f.empty() {
		return f
	}
	if f = inRow(line, depth); !f.empty() {
		return f
	}
	return withPairs(line)
}

// withPairs finds the record in the text of slog.
func withPairs(line []byte) found {
	return one(parseText(string(line)))
}

// withJSON finds the records in the JSON values of a line.
func withJSON(line []byte, depth int) (f found) {
	at := 0
	for tries := 0; tries < mostTries; {
		next := bytes.IndexAny(line[at:], "{[")
		if next < 0 {
			break
		}
		at += next
		d := json.NewDecoder(bytes.NewReader(line[at:]))
		var value json.RawMessage
		if d.Decode(&value) == nil {
			f.add(inValue(value, depth))
			at += int(d.InputOffset())
			continue
		}
		if bytes.HasPrefix(line[at:], []byte(fileSign)) { // another one may follow, by a process that did not know of this one
			f.faults = append(f.faults, errDamaged)
		}
		tries++
		at++
	}
	return f
}

// inRow finds the records in the cells of a row of CSV, as log stores and spreadsheets write it.
func inRow(line []byte, depth int) (f found) {
	for _, comma := range ",;\t" {
		if !bytes.Contains(line, []byte(string(comma)+`"`)) && !bytes.HasPrefix(line, []byte(`"`)) {
			continue
		}
		for _, cell := range cells(line, comma) {
			if len(cell) >= len(line)-1 || !signed([]byte(cell)) { // it is no row, or another cell
				continue
			}
			in := withJSON([]byte(cell), depth+1)
			if in.empty() {
				in = withPairs([]byte(cell))
			}
			f.records = append(f.records, in.records...)
		}
		if !f.empty() {
			break
		}
	}
	return f
}

// inValue finds the records in a JSON value that is a record or has some, also in texts within it.
func inValue(value json.RawMessage, depth int) (f found) {
	if !signed(value) {
		return without(value)
	}
	if depth > mostNested {
		return one(gossip.Incident{}, errDamaged)
	}
	switch value[0] {
	case '{':
		return inObject(value, depth)
	case '[':
		if text := unnumbered(value); text != nil {
			_ = scan(bufio.NewReader(bytes.NewReader(text)), depth+1, func(_ int, more found) { f.add(more) }) // in memory, so there is no error
			return f
		}
		var all []json.RawMessage
		_ = json.Unmarshal(value, &all) // the value is valid JSON
		for _, v := range all {
			f.add(inValue(v, depth+1))
		}
	case '"':
		if !utf8.Valid(value) {
			return one(gossip.Incident{}, errEncoding)
		}
		var text string
		_ = json.Unmarshal(value, &text)
		_ = scan(bufio.NewReader(strings.NewReader(text)), depth+1, func(_ int, more found) { f.add(more) }) // in memory, so there is no error
	}
	return f
}

// unnumbered returns the text whose bytes a JSON array has as numbers, or nil.
func unnumbered(array json.RawMessage) []byte {
	var all []uint16 // encoding/json would read bytes from base64
	if json.Unmarshal(array, &all) != nil {
		return nil
	}
	text := make([]byte, len(all))
	for i, n := range all {
		text[i] = byte(min(n, math.MaxUint8))
	}
	return text
}

func inObject(value json.RawMessage, depth int) (f found) {
	var fields map[string]json.RawMessage // of two values for one key, as when the logger has an attribute "service", the last is the record's
	_ = json.Unmarshal(value, &fields)
	for key := range fields {
		if group, ok := strings.CutSuffix(key, "lowest_phi"); ok {
			return one(parseJSON(value, fields, group))
		}
	}
	var all []found
	single := false
	for _, key := range slices.Sorted(maps.Keys(fields)) {
		in := inValue(fields[key], depth+1)
		all = append(all, in)
		single = single || len(in.records) == 1 && len(in.faults) == 0
	}
	for _, in := range all {
		if !single || len(in.records) > 0 { // beside a whole line log stores have what they have made of its parts
			f.add(in)
		}
	}
	return f
}
