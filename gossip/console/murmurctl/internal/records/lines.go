package records

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"regexp"
)

// MaxLineMB is the size in megabytes of the longest line, or JSON value over several lines, that is
// read. It is large because consoles and log stores return many records in a single line.
const MaxLineMB = 64

const maxLine = MaxLineMB << 20

var errLong = errors.New("the line is too long")

// colours matches ANSI colour codes. JSON and slog escape them inside strings, so removing them
// does not change a value.
var colours = regexp.MustCompile(`\x1b\[[0-9;]*m`)

// lines reads a text line by line, and joins the lines that a container runtime has split. Lines
// end with a line feed, a carriage return, or both.
type lines struct {
	in      *bufio.Reader
	tooLong func(number int) // is called for each line or JSON value that exceeds maxLine
	n       int              // the number of the line that next has returned last

	joiner joiner
	count  int    // lines read from in
	left   []byte // what follows a carriage return within the last line
	err    error  // ends the text
}

// next returns the next line with its end. A line that is longer than maxLine is cut off, and the
// error is errLong.
func (l *lines) next() ([]byte, error) {
	j := &l.joiner
	for len(j.ready) == 0 {
		text, err := l.nextRaw()
		if long := errors.Is(err, errLong); err == nil || long {
			j.add(logLine{text: text, number: l.count, tooLong: long})
			continue
		}
		j.flush()
		if len(j.ready) == 0 {
			return nil, err
		}
	}
	line := j.ready[0]
	j.ready = j.ready[1:]
	l.n = line.number
	if line.tooLong {
		l.tooLong(line.number)
		return line.text, errLong
	}
	return line.text, nil
}

// nextRaw is like next, but does not join lines.
func (l *lines) nextRaw() (line []byte, err error) {
	if len(l.left) == 0 {
		if l.err != nil {
			return nil, l.err
		}
		l.count++
		if l.left, err = l.read(); errors.Is(err, errLong) {
			line, l.left = l.left, nil
			return line, err
		}
	}
	line, l.left = l.left, nil
	if cr := bytes.IndexByte(line, '\r'); cr >= 0 && len(bytes.TrimSpace(line[cr:])) > 0 {
		line, l.left = line[:cr+1], line[cr+1:]
	}
	return line, nil
}

func (l *lines) read() (line []byte, err error) {
	long := false
	for {
		part, err := l.in.ReadSlice('\n')
		long = long || len(line)+len(part) > maxLine
		if !long {
			line = append(line, part...)
		}
		if errors.Is(err, bufio.ErrBufferFull) {
			continue
		}
		l.err = err
		if long {
			return line, errLong
		}
		return withoutColours(line), nil
	}
}

func withoutColours(line []byte) []byte {
	if bytes.IndexByte(line, '\x1b') < 0 {
		return line
	}
	return colours.ReplaceAll(line, nil)
}

// opensJSON reports whether a line may be the first line of a pretty-printed JSON value.
func opensJSON(line []byte) bool {
	line = bytes.TrimSpace(line)
	return len(line) > 0 && bytes.IndexByte([]byte("{["), line[0]) >= 0 && bytes.IndexByte([]byte("{[,"), line[len(line)-1]) >= 0
}

// value returns the JSON value that begins in the given line, and the rest of the value's last
// line. If there is no valid value, it returns the lines that it has consumed, of which the last
// may begin another value.
func (l *lines) value(first []byte) (value, rest []byte, read [][]byte) {
	r := &lineFeeder{l: l, read: [][]byte{first}, left: first, size: len(first), start: l.n}
	d := json.NewDecoder(r)
	if err := d.Decode((*json.RawMessage)(&value)); err != nil {
		return nil, nil, r.read
	}
	// The rest is not copied, since that would take quadratic time for a line with many values.
	last := r.read[len(r.read)-1]
	return value, last[len(last)-(r.size-int(d.InputOffset())):], nil
}

// lineFeeder supplies a JSON decoder with one line at a time, and never reads ahead.
type lineFeeder struct {
	l     *lines
	read  [][]byte
	left  []byte // of the last line
	size  int
	start int // the number of the first line
}

func (f *lineFeeder) Read(p []byte) (n int, err error) {
	if len(f.left) == 0 {
		line, err := f.l.next()
		if err == nil || errors.Is(err, errLong) {
			f.read = append(f.read, line)
		}
		if err != nil {
			return 0, err
		}
		f.left = line
		f.size += len(line)
		if f.size > maxLine {
			f.l.tooLong(f.start)
			return 0, errLong
		}
	}
	n = copy(p, f.left)
	f.left = f.left[n:]
	return n, nil
}
