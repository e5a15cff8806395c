// Package script is a small language that describes a simulated cluster and what happens to
// it. Scenario files are written in it, and random histories are generated, run, shrunk and
// printed in it.
//
// A line is a command with its arguments, or a comment if it begins with #. Indented lines are the
// output of an earlier run, and are ignored. Commands that set up the world come first. All other
// commands take effect at once, and only "run" lets time pass:
//
//	members 12
//	load 800
//	run 10s
//	# The server is unresponsive for ten seconds.
//	stall 10s
//	run 5s
//	show
//
// The file commands.go lists the commands. A fault with a duration ends by itself. "member 2" is
// the third live member, and "steward 0" is the highest ranked aggregator. A command does nothing
// if the member that it names does not exist.
package script

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/internal/sim"
)

// Script describes a cluster and what happens to it, line by line.
type Script []Line

// Line is a command with its arguments, or a comment. A command uses the fields that its form
// needs; the others are zero.
type Line struct {
	Name    string // name of the command; empty for a comment
	Comment string // the comment with its #; empty for a blank line

	Target Target
	N      uint64
	X      float64 // a rate, a factor or a share
	For    time.Duration
	Word   string
	OneWay bool
	Net    sim.Network
}

// Target says which member a command acts on. The zero Target is for commands that name no member.
type Target struct {
	Kind string // "member", "steward" (an aggregator), "other" (not an aggregator) or "all"
	I    int
}

func (w Target) String() string {
	if w.Kind == "member" || w.Kind == "steward" {
		return fmt.Sprintf("%s %d", w.Kind, w.I)
	}
	return w.Kind
}

func (l Line) String() string {
	c, ok := find(l.Name)
	if !ok {
		return l.Comment
	}
	words := []string{l.Name}
	for i := range c.form {
		if s := c.form[i].write(&l); s != "" {
			words = append(words, s)
		}
	}
	return strings.Join(words, " ")
}

// String returns the script in the form that Parse reads.
func (s Script) String() string {
	var b strings.Builder
	for _, l := range s {
		b.WriteString(l.String())
		b.WriteByte('\n')
	}
	return b.String()
}

// Parse reads a script. The error names every wrong line and says what it should be.
func Parse(r io.Reader) (Script, error) {
	text, err := io.ReadAll(r)
	if err != nil {
		return nil, err
	}
	var s Script
	var faults []error
	began := ""
	number := 0
	for line := range strings.Lines(string(text)) {
		number++
		if strings.HasPrefix(line, " ") || strings.HasPrefix(line, "\t") {
			continue
		}
		l, err := parse(line)
		if err == nil && l.Name != "" {
			switch c, _ := find(l.Name); {
			case c.do == nil && began != "":
				err = fmt.Errorf("%s is part of the setup, so it must come before %s", l.Name, began)
			case c.begins(&l) && began == "":
				began = l.Name
			}
		}
		if err != nil {
			faults = append(faults, fmt.Errorf("line %d: %w", number, err))
			continue
		}
		s = append(s, l)
	}
	return s, errors.Join(faults...)
}

func parse(line string) (l Line, err error) {
	line = strings.TrimRight(line, " \t\r\n")
	words := strings.Fields(line)
	if len(words) == 0 {
		return Line{}, nil
	}
	if strings.HasPrefix(line, "#") {
		return Line{Comment: line}, nil
	}
	c, ok := find(words[0])
	if !ok {
		return l, fmt.Errorf("there is no command %q; the commands are %s", words[0], names())
	}
	l.Name = c.name
	rest := words[1:]
	for i := range c.form {
		if rest, err = c.form[i].read(&l, rest); err != nil {
			return l, fmt.Errorf("%s: %w; its form is: %s", c.name, err, c.usage())
		}
	}
	if len(rest) > 0 {
		return l, fmt.Errorf("%s: unexpected %q; its form is: %s", c.name, strings.Join(rest, " "), c.usage())
	}
	return l, nil
}
