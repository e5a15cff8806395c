package replay

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
)

const version = 6 // raised whenever the fields of Call, or of a type in it, change

// head is the first line of a written tape. Each further line is a Call.
type head struct {
	Version     int    `json:"tape"`
	Name        string `json:"name"`
	Incarnation uint64 `json:"incarnation"`
	Calls       int    `json:"calls"`
	Lost        int    `json:"lost,omitempty"`
}

// Write writes the tape as lines of JSON. All names must be valid UTF-8, as names that are sent
// to other members are.
func (t *Tape) Write(w io.Writer) error {
	b := bufio.NewWriter(w)
	e := json.NewEncoder(b)
	if err := e.Encode(head{version, t.Name, t.Incarnation, len(t.Calls), t.Lost}); err != nil {
		return fmt.Errorf("replay: %w", err)
	}
	for i := range t.Calls {
		if err := e.Encode(&t.Calls[i]); err != nil {
			return fmt.Errorf("replay: call %d: %w", i, err)
		}
	}
	if err := b.Flush(); err != nil {
		return fmt.Errorf("replay: %w", err)
	}
	return nil
}

// Read reads a tape that Write has written. It returns an error if the tape has another
// version, is incomplete, or is larger than a tape can be.
func Read(r io.Reader) (*Tape, error) {
	d := json.NewDecoder(r)
	d.DisallowUnknownFields()
	var h head
	if err := d.Decode(&h); err != nil {
		return nil, fmt.Errorf("replay: cannot read the first line, so this is no tape, or one of another version: %w", err)
	}
	if h.Version != version {
		return nil, fmt.Errorf("replay: the tape has version %d; this build reads version %d", h.Version, version)
	}
	t := &Tape{Name: h.Name, Incarnation: h.Incarnation}
	for {
		var c Call
		err := d.Decode(&c)
		switch {
		case errors.Is(err, io.EOF) && len(t.Calls) == h.Calls:
			t.Lost = h.Lost
			return t, nil
		case errors.Is(err, io.EOF):
			err = io.ErrUnexpectedEOF
		case err == nil && (len(t.Calls) == h.Calls || !t.reserve(&c)):
			err = errors.New("the tape is too long")
		}
		if err != nil {
			return nil, fmt.Errorf("replay: after %d calls of %d: %w", len(t.Calls), h.Calls, err)
		}
		t.Calls = append(t.Calls, c)
	}
}
