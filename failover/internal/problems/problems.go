// Package problems joins the problems of a configuration into an error of bounded size, so that a
// large invalid file cannot flood a log.
package problems

import (
	"fmt"
	"strings"
)

const (
	maxKept   = 1000 // problems that a program can unwrap
	maxListed = 20   // problems that the text of an error describes
	maxBytes  = 1500 // of one problem; enough for one that suggests every environment variable
)

// List keeps the first problems, and counts all of them. The zero value is empty.
type List struct {
	first []error
	count int
}

// Add adds a problem, or each problem of a joined error. It ignores nil.
func (l *List) Add(err error) {
	switch e := err.(type) {
	case nil:
	case interface{ Unwrap() []error }:
		for _, each := range e.Unwrap() {
			l.Add(each)
		}
		if inner, ok := e.(*listError); ok {
			l.count += inner.count - len(inner.first) // those that it has counted but not kept
		}
	default:
		l.count++
		if len(l.first) < maxKept {
			l.first = append(l.first, err)
		}
	}
}

// Len returns the number of problems, including those that were not kept.
func (l *List) Len() int { return l.count }

// Err returns the problems as one error, or nil if there are none.
func (l *List) Err() error {
	if l.count == 0 {
		return nil
	}
	return new(listError(*l))
}

// Join is errors.Join with the limits of a List.
func Join(errs ...error) error {
	var l List
	for _, err := range errs {
		l.Add(err)
	}
	return l.Err()
}

// listError is a separate type so that a List, which may be empty, is not itself an error.
type listError List

func (e *listError) Unwrap() []error { return e.first }

func (e *listError) Error() string {
	var lines []string
	for _, err := range e.first[:min(e.count, maxListed)] {
		text := err.Error()
		if len(text) > maxBytes { // The field comes before a long value, and the reason after it.
			text = strings.ToValidUTF8(text[:maxBytes/2]+"..."+text[len(text)-maxBytes/2:], "")
		}
		lines = append(lines, text)
	}
	if e.count > maxListed {
		lines = append(lines, fmt.Sprintf("these are the first %d of %d problems", maxListed, e.count))
	}
	return strings.Join(lines, "\n")
}
