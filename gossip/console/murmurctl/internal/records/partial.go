package records

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"strings"
)

const (
	dockerPartSize = 16 << 10 // Docker splits longer lines into parts of this many bytes
	maxCRIHeader   = 512      // bytes before the tag of a CRI entry, including a prefix
	maxOpenStreams = 1024     // streams that may have an unfinished line at the same time
	maxShortParts  = 1024     // short Docker entries that are buffered as possible parts
)

// criTime matches the timestamp of a CRI entry. Tools such as grep may put a prefix before it.
var criTime = regexp.MustCompile(`\d{4}-\d\d-\d\dT[\d:.]+(?:Z|[+-]\d\d:\d\d)$`)

// logLine is a line of a log.
type logLine struct {
	text    []byte
	number  int  // in the file; for a joined line, that of its first part
	tooLong bool // text has only the beginning
}

// entry is a line of a container runtime's log file. It has all or part of a line of the program.
type entry struct {
	stream  streamID
	header  []byte // of a CRI entry: everything before the content
	content []byte
	partial bool // the line continues in the next entry of the same stream
}

// streamID identifies stdout or stderr of one container. Their entries may be interleaved.
type streamID struct {
	docker       bool
	prefix, name string
}

// parseCRI parses an entry that containerd or CRI-O has written, such as
// "2026-01-05T08:00:00.1Z stderr P text". The tag is P for a partial line and F for its last part.
func parseCRI(line []byte) (e entry, ok bool) {
	at := bytes.Index(line[:min(len(line), maxCRIHeader)], []byte(" std"))
	if at < 0 {
		return e, false
	}
	name, rest, _ := bytes.Cut(line[at+1:], []byte(" "))
	tags, content, _ := bytes.Cut(trimLineEnd(rest), []byte(" "))
	tag, _, _ := bytes.Cut(tags, []byte(":"))
	if string(name) != "stdout" && string(name) != "stderr" {
		return e, false
	}
	if string(tag) != "P" && string(tag) != "F" {
		return e, false
	}
	stamp := criTime.FindIndex(line[:at])
	if stamp == nil || bytes.ContainsRune(line[:stamp[0]], '"') { // The entry is quoted in JSON or CSV.
		return e, false
	}
	return entry{
		stream:  streamID{prefix: string(line[:stamp[0]]), name: string(name)},
		header:  line[:len(trimLineEnd(line))-len(content)],
		content: content,
		partial: tag[0] == 'P',
	}, true
}

// parseDocker parses an entry of Docker's json-file driver. Only the last part of a line ends with
// a line feed.
func parseDocker(line []byte) (e entry, ok bool) {
	var fields struct{ Log, Stream string }
	if json.Unmarshal(line, &fields) != nil || fields.Stream == "" {
		return e, false
	}
	return entry{
		stream:  streamID{docker: true, name: fields.Stream},
		content: []byte(fields.Log),
		partial: !strings.HasSuffix(fields.Log, "\n"),
	}, true
}

func trimLineEnd(line []byte) []byte {
	return bytes.TrimSuffix(bytes.TrimSuffix(line, []byte("\n")), []byte("\r"))
}

// joiner reassembles the lines that a container runtime has split. Other lines pass through
// unchanged. The zero value is ready for use.
type joiner struct {
	open  map[streamID]*openLine
	size  int       // bytes in all open lines; at most maxLine
	ready []logLine // complete lines that have not been taken yet
}

// openLine is a line whose last part has not been read yet.
type openLine struct {
	logLine
	stream streamID

	// Log shippers export complete lines in Docker's format, but without the line feed. So entries
	// that are shorter than Docker's parts are also kept as they are, in case no last part follows.
	shortParts []logLine
}

// add processes the next line of the file.
func (j *joiner) add(line logLine) {
	e, ok := j.parse(line)
	open := j.open[e.stream]
	if !ok || open == nil && !e.partial {
		j.ready = append(j.ready, line)
		return
	}
	short := e.stream.docker && e.partial && len(e.content) < dockerPartSize
	followsFullPart := open != nil && open.shortParts == nil
	mayBeComplete := short && !followsFullPart
	if mayBeComplete && len(inLine(e.content, 1).records) > 0 { // It is a complete line after all.
		if open != nil {
			j.abandon(open)
		}
		j.ready = append(j.ready, line)
		return
	}
	if open == nil {
		if len(j.open) == maxOpenStreams {
			j.flush()
		}
		if j.open == nil {
			j.open = map[streamID]*openLine{}
		}
		open = &openLine{logLine: logLine{number: line.number}, stream: e.stream}
		j.open[e.stream] = open
		j.extend(open, e.header)
	}
	j.extend(open, e.content)
	switch {
	case !e.partial:
		j.finish(open)
	case !mayBeComplete:
		open.shortParts = nil
	default:
		open.shortParts = append(open.shortParts, line)
		if len(open.shortParts) == maxShortParts {
			j.abandon(open)
		}
	}
}

// parse returns the entry in a line. If no line is open, it skips entries that are clearly complete,
// as almost all are.
func (j *joiner) parse(line logLine) (e entry, ok bool) {
	text := line.text
	idle := len(j.open) == 0
	switch {
	case line.tooLong:
		return e, false
	case bytes.HasPrefix(text, []byte(`{"log":`)):
		if end := bytes.Index(text, []byte(`\n","stream":`)); idle && end > 0 && text[end-1] != '\\' {
			return e, false
		}
		return parseDocker(text)
	case idle && !bytes.Contains(text[:min(len(text), maxCRIHeader+len(" stdout P"))], []byte(" P")):
		return e, false
	}
	return parseCRI(text)
}

func (j *joiner) extend(open *openLine, part []byte) {
	open.tooLong = open.tooLong || j.size+len(part) > maxLine
	if !open.tooLong {
		open.text = append(open.text, part...)
		j.size += len(part)
	}
}

func (j *joiner) remove(open *openLine) {
	delete(j.open, open.stream)
	j.size -= len(open.text)
}

// finish makes an open line ready, in the form that it would have had without being split.
func (j *joiner) finish(open *openLine) {
	j.remove(open)
	line := open.logLine
	if open.stream.docker && !line.tooLong {
		line.text, _ = json.Marshal(map[string]string{"log": string(line.text)}) // Strings always encode.
	}
	line.text = append(withoutColours(line.text), '\n')
	j.ready = append(j.ready, line)
}

// abandon stops waiting for the last part of an open line.
func (j *joiner) abandon(open *openLine) {
	if open.shortParts == nil {
		j.finish(open)
		return
	}
	j.remove(open)
	j.ready = append(j.ready, open.shortParts...)
}

// flush abandons all open lines, in the order in which they began.
func (j *joiner) flush() {
	byNumber := func(a, b *openLine) int { return cmp.Compare(a.number, b.number) }
	for _, open := range slices.SortedFunc(maps.Values(j.open), byNumber) {
		j.abandon(open)
	}
}
