package wire

// Is reports whether target is an Error of the same kind without a detail, like the sentinel
// errors below.
func (e *Error) Is(target error) bool {
	t, ok := target.(*Error)
	return ok && t.Kind == e.Kind && t.Detail == ""
}

// These errors say why a value cannot be encoded.
var (
	ErrTooLarge    error = &Error{Kind: TooLarge}
	ErrTooManyRows error = &Error{Kind: TooManyRows}
	ErrBadName     error = &Error{Kind: BadName}
	ErrBadValue    error = &Error{Kind: BadValue}
)

// decode is Decode; it also reports whether it skipped anything unknown.
func decode(b []byte) (m Message, skipped bool, err error) {
	var d Decoder
	m, err = d.Decode(b)
	return m, err == nil && d.skipped, err
}

func splitReport(r *Report, nextSeq func() uint64, size int) ([][]byte, error) {
	e := Encoder{Size: size, NextSeq: nextSeq}
	rows := make([]int, len(r.Rows))
	for i := range r.Rows {
		var err error
		if rows[i], err = e.Share(&r.Rows[i]); err != nil {
			return nil, err
		}
	}
	return e.Report(r.Origin, rows, r.Quotas)
}

func splitVerdicts(v *Verdicts, nextSeq func() uint64, size int) ([][]byte, error) {
	return (&Encoder{Size: size, NextSeq: nextSeq}).Verdicts(v)
}
