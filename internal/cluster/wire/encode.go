package wire

import (
	"bytes"
	"encoding/binary"
	"time"

	"github.com/murmuration-go/murmuration/internal/model/coord"
)

// The tags of sections.
const (
	tagOrigin  = 1
	tagService = 2
	tagLoan    = 3
	tagEcho    = 4
	tagQuotas  = 5
)

// AppendReport appends the report to dst as one message. On error it returns dst unchanged. TooLarge and TooManyRows mean that the
// report must be split. BadName and BadValue (a negative duration) mean that it cannot be sent at all.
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

// Encoder encodes one report or set of verdicts after the other, each in as many messages as it needs, with the rows in order. Each
// message is complete in itself. If one row has an error, BadName or BadValue, there is only that error.
//
// An Encoder allocates nothing but the messages. The caller may keep these, but the next call overwrites the list of them. It is not
// safe for concurrent use.
type Encoder struct {
	Size    int           // most bytes of a message, unless a single row needs more
	NextSeq func() uint64 // is called once for each message; nil: there is one only, which keeps the Seq of its origin

	shared    []sharedRow
	sharedAll []byte // those rows, one after the other

	kind   Kind
	age    time.Duration // in verdicts only
	origin Origin
	parts  [][]byte // the finished messages
	rows   int      // that were added
	quota  string   // of the last row about one
	err    *Error   // the first one

	msg     []byte  // the present message, without its open section; empty if none is begun
	open    heading // of that section
	payload []byte  // of that
	tagged  int     // rows in all sections with its tag
	row     codec   // has the row that is being added
	head    []byte  // room to encode what a section begins with
}

// heading says in which section a row belongs: that of its service, or that of all quotas.
type heading struct {
	tag     uint64
	service string
}

// sharedRow is a row of reports that an Encoder has encoded.
type sharedRow struct {
	service  string
	from, to uint32
}

// Share encodes a row once for any number of reports, and returns its number.
func (e *Encoder) Share(row *ReportRow) (int, error) {
	e.row = codec{b: e.row.b[:0]}
	if row.fields(&e.row); e.row.err != nil {
		return 0, e.row.err
	}
	from := len(e.sharedAll)
	e.sharedAll = append(e.sharedAll, e.row.b...)
	e.shared = append(e.shared, sharedRow{row.Service, uint32(from), uint32(len(e.sharedAll))})
	return len(e.shared) - 1, nil
}

// Reset forgets the rows that were shared. The next one has the number 0.
func (e *Encoder) Reset() { e.shared, e.sharedAll = e.shared[:0], e.sharedAll[:0] }

// Report encodes a report that has the shared rows with the given numbers. Without rows and quotas it needs no message.
func (e *Encoder) Report(from Origin, rows []int, quotas []QuotaRow) ([][]byte, error) {
	e.begin(KindReport, 0, from)
	for _, number := range rows {
		row := &e.shared[number]
		e.pack(heading{tagService, row.service}, e.sharedAll[row.from:row.to], nil)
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
	e.kind, e.age, e.origin, e.parts, e.rows, e.quota, e.err, e.msg = kind, age, from, e.parts[:0], 0, "", nil, e.msg[:0]
	if e.NextSeq == nil { // it has a message even without rows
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
	about() (tag uint64, name *string) // of its section, and of the service or quota
}

// add encodes rows and packs them.
func add[R any, PR row[R]](e *Encoder, rows []R) {
	for i := range rows {
		e.row = codec{b: e.row.b[:0]}
		PR(&rows[i]).fields(&e.row)
		tag, name := PR(&rows[i]).about()
		to := heading{tag, *name}
		if tag == tagQuotas {
			if *name <= e.quota {
				e.row.fail(BadValue, "quotas are not in order")
			}
			e.quota, to.service = *name, ""
		}
		e.pack(to, e.row.b, e.row.err)
	}
}

// pack adds a row to the present message, or to a new one if it does not fit. err says why the row could not be encoded.
func (e *Encoder) pack(to heading, row []byte, err *Error) {
	switch {
	case e.err != nil:
		return
	case err != nil:
	case e.NextSeq == nil:
		err = e.fit(to, row, MaxMessage)
	case len(e.msg) == 0 || e.fit(to, row, min(e.Size, MaxMessage)) != nil:
		e.origin.Seq = e.NextSeq()
		if err = e.next(); err == nil {
			err = e.fit(to, row, MaxMessage) // the limits on names and numbers are such that any single row fits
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
	e.open, e.payload = heading{tag: tagOrigin}, c.b
	return c.err
}

func (o *Origin) fields(c *codec) {
	c.name("member", &o.Member, MaxMember)
	c.number("incarnation", &o.Incarnation)
	c.number("seq", &o.Seq)
}

// These errors are made once, since they are usual: mostly a new message begins.
var (
	errTooManyRows = errorf(TooManyRows, "the limit is %d", MaxRows)
	errTooLarge    = errorf(TooLarge, "the limit is %d bytes", MaxMessage)
)

// fit adds a row to the present message. If that would then have more than most bytes, fit returns an error and leaves it as it was.
func (e *Encoder) fit(to heading, row []byte, most int) *Error {
	head := codec{b: e.head[:0]} // what a new section begins with
	before, payload, rows := len(e.msg), len(e.payload), e.tagged
	if to != e.open {
		if to.tag == tagService {
			head.name("service", &to.service, coord.MaxName)
		}
		if to.tag != e.open.tag {
			rows = 0
		}
		before, payload, e.head = before+sectionSize(payload), len(head.b), head.b
	}
	switch size := before + sectionSize(payload+uvarintLen(uint64(len(row)))+len(row)); {
	case head.err != nil:
		return head.err
	case rows == MaxRows:
		return errTooManyRows
	case size > most:
		return errTooLarge
	}
	if to != e.open {
		e.close()
		e.open, e.payload = to, append(e.payload[:0], head.b...)
	}
	e.payload, e.tagged = appendBlock(e.payload, row), rows+1
	return nil
}

// close ends the open section.
func (e *Encoder) close() { e.msg = appendSection(e.msg, e.open.tag, e.payload) }

// finish ends the present message, if there is one.
func (e *Encoder) finish() {
	if len(e.msg) > 0 {
		e.close()
		e.parts, e.msg = append(e.parts, bytes.Clone(e.msg)), e.msg[:0]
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
