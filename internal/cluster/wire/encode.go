package wire

import (
	"bytes"
	"encoding/binary"
	"time"

	"github.com/murmuration-go/murmuration/internal/model/coord"
)

// The tags of sections.
const (
	tagOrigin     = 1
	tagService    = 2
	tagEchoHeader = 3
	tagEcho       = 4
	tagQuotas     = 5
)

// AppendReport appends the report to dst as one message. On error it returns dst unchanged.
// TooLarge and TooManyRows mean that the report must be split. BadName and BadValue (a negative
// duration) mean that it cannot be sent.
func AppendReport(dst []byte, r *Report) ([]byte, error) {
	var e Encoder
	e.begin(KindReport, 0, r.Origin)
	add(&e, r.Rows)
	add(&e, r.Quotas)
	return e.appendTo(dst)
}

// AppendVerdicts is like AppendReport. An unknown Mode or State is a bad value too.
func AppendVerdicts(dst []byte, v *Verdicts) ([]byte, error) {
	var e Encoder
	e.verdicts(v)
	return e.appendTo(dst)
}

// Encoder encodes successive reports and verdicts, each in as many messages as necessary, with the
// rows in order. Each message is self-contained. If a row has a BadName or BadValue error, the
// Encoder returns that error and no messages.
//
// An Encoder allocates only the messages. The caller may keep these, but the next call overwrites
// the slice that lists them. It is not safe for concurrent use.
type Encoder struct {
	// Size is the maximum size of a message in bytes, unless a single row needs more.
	Size int
	// NextSeq is called once for each message. If it is nil, there is only one message, which keeps
	// the Seq of its origin.
	NextSeq func() uint64

	shared    []sharedRow
	sharedAll []byte // the encoded shared rows, concatenated

	kind   Kind
	age    time.Duration // in verdicts only
	origin Origin
	parts  [][]byte // the finished messages
	rows   int      // number of rows added so far
	quota  string   // name in the last quota row
	err    *Error   // the first error

	msg     []byte     // the current message without its open section; empty if there is none
	open    sectionKey // the open section
	payload []byte     // payload of the open section
	tagged  int        // rows in all sections with the open section's tag
	row     codec      // holds the row that is being added
	head    []byte     // buffer for the start of a new section
}

// sectionKey identifies the section that a row belongs in: that of its service, or that of the
// quotas.
type sectionKey struct {
	tag     uint64
	service string
}

// sharedRow locates an encoded report row in Encoder.sharedAll.
type sharedRow struct {
	service  string
	from, to uint32
}

// Share encodes a row once for any number of reports, and returns its number.
func (e *Encoder) Share(row *ReportRow) (int, error) {
	e.row = codec{b: e.row.b[:0]}
	row.fields(&e.row)
	if e.row.err != nil {
		return 0, e.row.err
	}
	from := len(e.sharedAll)
	e.sharedAll = append(e.sharedAll, e.row.b...)
	e.shared = append(e.shared, sharedRow{row.Service, uint32(from), uint32(len(e.sharedAll))})
	return len(e.shared) - 1, nil
}

// Reset forgets the shared rows. The next one gets the number 0.
func (e *Encoder) Reset() { e.shared, e.sharedAll = e.shared[:0], e.sharedAll[:0] }

// Report encodes a report from the shared rows with the given numbers. It returns no message if
// there are neither rows nor quotas.
func (e *Encoder) Report(from Origin, rows []int, quotas []QuotaRow) ([][]byte, error) {
	e.begin(KindReport, 0, from)
	for _, number := range rows {
		row := &e.shared[number]
		e.pack(sectionKey{tagService, row.service}, e.sharedAll[row.from:row.to], nil)
	}
	add(e, quotas)
	return e.end()
}

// Verdicts encodes verdicts. Every message has v's age.
func (e *Encoder) Verdicts(v *Verdicts) ([][]byte, error) {
	e.verdicts(v)
	return e.end()
}

func (e *Encoder) verdicts(v *Verdicts) {
	e.begin(KindVerdicts, v.Age, v.Origin)
	add(e, v.Rows)
	add(e, v.Levels)
}

func (e *Encoder) begin(kind Kind, age time.Duration, from Origin) {
	clear(e.parts)
	e.kind = kind
	e.age = age
	e.origin = from
	e.parts = e.parts[:0]
	e.rows = 0
	e.quota = ""
	e.err = nil
	e.msg = e.msg[:0]
	if e.NextSeq == nil { // in single-message mode there is a message even without rows
		e.err = e.next()
	}
}

func (e *Encoder) end() ([][]byte, error) {
	if e.err != nil {
		return nil, e.err
	}
	e.finish()
	return e.parts, nil
}

// appendTo is end for a single message.
func (e *Encoder) appendTo(dst []byte) ([]byte, error) {
	if e.err != nil {
		return dst, e.err
	}
	e.close()
	return append(dst, e.msg...), nil
}

// row is a row of type R about a service, or about a quota.
type row[R any] interface {
	*R
	fields(c *codec)
	about() (tag uint64, name *string) // its section's tag, and its service or quota
}

// add encodes rows and packs them.
func add[R any, PR row[R]](e *Encoder, rows []R) {
	for i := range rows {
		e.row = codec{b: e.row.b[:0]}
		PR(&rows[i]).fields(&e.row)
		tag, name := PR(&rows[i]).about()
		to := sectionKey{tag, *name}
		if tag == tagQuotas {
			if *name <= e.quota {
				e.row.fail(BadValue, "quotas are not in order")
			}
			e.quota = *name
			to.service = ""
		}
		e.pack(to, e.row.b, e.row.err)
	}
}

// pack adds a row to the current message, or to a new one if it does not fit. err is the error from
// encoding the row, if any.
func (e *Encoder) pack(to sectionKey, row []byte, err *Error) {
	switch {
	case e.err != nil:
		return
	case err != nil:
	case e.NextSeq == nil:
		err = e.fit(to, row, MaxMessage)
	default:
		if len(e.msg) > 0 {
			err = e.fit(to, row, min(e.Size, MaxMessage))
			if err == nil {
				break // The row needs no new message.
			}
		}
		e.origin.Seq = e.NextSeq()
		if err = e.next(); err == nil {
			// The limits on names and numbers guarantee that any single row fits.
			err = e.fit(to, row, MaxMessage)
		}
	}
	if err != nil {
		e.err = err.in(e.rows)
	}
	e.rows++
}

// next begins a message.
func (e *Encoder) next() *Error {
	e.finish()
	e.msg = append(e.msg, byte(e.kind), Version)
	if e.kind == KindVerdicts {
		if e.age < 0 {
			return errorf(BadValue, "age is negative")
		}
		e.msg = binary.BigEndian.AppendUint32(e.msg, wireAge(e.age))
	}
	c := codec{b: e.payload[:0]}
	e.origin.fields(&c)
	e.open = sectionKey{tag: tagOrigin}
	e.payload = c.b
	return c.err
}

func (o *Origin) fields(c *codec) {
	c.name("member", &o.Member, MaxMember)
	c.number("incarnation", &o.Incarnation)
	c.number("seq", &o.Seq)
}

// These errors are preallocated because they are routine: they usually just start a new message.
var (
	errTooManyRows = errorf(TooManyRows, "the limit is %d", MaxRows)
	errTooLarge    = errorf(TooLarge, "the limit is %d bytes", MaxMessage)
)

// fit adds a row to the current message. If the message would exceed maxSize bytes or MaxRows rows,
// fit returns an error and leaves it unchanged.
func (e *Encoder) fit(to sectionKey, row []byte, maxSize int) *Error {
	head := codec{b: e.head[:0]} // the start of a new section
	before := len(e.msg)
	payload := len(e.payload)
	rows := e.tagged
	if to != e.open {
		if to.tag == tagService {
			head.name("service", &to.service, coord.MaxName)
		}
		if to.tag != e.open.tag {
			rows = 0
		}
		before += sectionSize(payload)
		payload = len(head.b)
		e.head = head.b
	}
	switch size := before + sectionSize(payload+uvarintLen(uint64(len(row)))+len(row)); {
	case head.err != nil:
		return head.err
	case rows == MaxRows:
		return errTooManyRows
	case size > maxSize:
		return errTooLarge
	}
	if to != e.open {
		e.close()
		e.open = to
		e.payload = append(e.payload[:0], head.b...)
	}
	e.payload = appendBlock(e.payload, row)
	e.tagged = rows + 1
	return nil
}

// close ends the open section.
func (e *Encoder) close() { e.msg = appendSection(e.msg, e.open.tag, e.payload) }

// finish ends the current message, if there is one.
func (e *Encoder) finish() {
	if len(e.msg) > 0 {
		e.close()
		e.parts = append(e.parts, bytes.Clone(e.msg))
		e.msg = e.msg[:0]
	}
}

func appendSection(b []byte, tag uint64, payload []byte) []byte {
	return appendBlock(binary.AppendUvarint(b, tag), payload)
}

// appendBlock appends what codec.block reads.
func appendBlock(b, block []byte) []byte {
	return append(binary.AppendUvarint(b, uint64(len(block))), block...)
}

// sectionSize returns the size of a section.
func sectionSize(payload int) int { return 1 + uvarintLen(uint64(payload)) + payload }
