// Command figures reruns every command whose results the documentation quotes, and writes a report
// of their current output.
//
//	go run ./figures -list              # the commands, and how long they take
//	go run ./figures -match quickstart
//	go run ./figures -write             # also update the output in the pages
//
// The pages name the commands; see mark. Progress goes to standard error.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/murmuration-go/murmuration/benchmarks/internal/command"
)

func main() { command.Main("figures", run) }

// settings are the values of the flags.
type settings struct {
	report             string
	write, list, about bool
	marks              []mark
}

func (s *settings) parse(args []string, stderr io.Writer) error {
	f := flag.NewFlagSet("figures", flag.ContinueOnError)
	f.SetOutput(stderr)
	f.Usage = func() {
		fmt.Fprintln(stderr, "usage: go run ./figures [flags] [page ...]")
		f.PrintDefaults()
	}
	f.StringVar(&s.report, "o", "figures.md", "the report")
	f.BoolVar(&s.write, "write", false, "also update the verbatim output in the pages")
	match := f.String("match", "", "run only commands that match this regular expression")
	f.BoolVar(&s.list, "list", false, "list the commands and how long they take, and run none")
	f.BoolVar(&s.about, "about", false, "print only the header of the report: the versions and the machine")
	if err := f.Parse(args); err != nil {
		return err
	}
	var faults []error
	wanted, err := regexp.Compile(*match)
	if err != nil {
		faults = append(faults, fmt.Errorf("-match: %w", err))
	}
	files := f.Args()
	if len(files) == 0 {
		files = pages("..")
	}
	for _, file := range files {
		marks, err := read(file)
		if err != nil {
			faults = append(faults, err)
		}
		for _, m := range marks {
			if wanted != nil && wanted.MatchString(m.command) {
				s.marks = append(s.marks, m)
			}
		}
	}
	if len(faults) == 0 && len(s.marks) == 0 {
		faults = append(faults, fmt.Errorf("-match: no command matches %q", *match))
	}
	return errors.Join(faults...)
}

// pages returns the documentation pages of the repository whose root is top.
func pages(top string) []string {
	all := []string{filepath.Join(top, "README.md"), filepath.Join(top, "benchmarks", "README.md")}
	for _, pattern := range []string{"docs/*.md", "benchmarks/*/*.md"} {
		found, _ := filepath.Glob(filepath.Join(top, filepath.FromSlash(pattern))) // the patterns are well-formed
		all = append(all, found...)
	}
	return all
}

func run(ctx context.Context, args []string, stdout, stderr io.Writer) error {
	var s settings
	if err := s.parse(args, stderr); err != nil {
		return err
	}
	switch {
	case s.about:
		_, err := io.WriteString(stdout, about(ctx))
		return err
	case s.list:
		return list(stdout, s.marks)
	}
	report, err := os.Create(s.report)
	if err != nil {
		return err
	}
	fmt.Fprintf(report, "# Figures\n\n%s", about(ctx))
	return errors.Join(s.all(ctx, report, stderr), report.Close())
}

// all runs the commands one at a time, so that they do not disturb each other. It reports each as
// it ends, so that an interrupt keeps the finished results.
func (s *settings) all(ctx context.Context, report, stderr io.Writer) error {
	failed := 0
	outputs := map[string]output{} // a command may be named twice
	for i, m := range s.marks {
		fmt.Fprintf(stderr, "%d of %d, about %v left: %s\n", i+1, len(s.marks), total(s.marks[i:]), m.command)
		o, known := outputs[m.dir()+m.command]
		if !known {
			o = m.run(ctx, stderr)
			outputs[m.dir()+m.command] = o
		}
		if ctx.Err() != nil {
			return fmt.Errorf("interrupted at: %s", m.command)
		}
		if o.err == nil && s.write && m.quoted == "" {
			o.err = m.write(o.text)
		}
		if o.err != nil {
			failed++
			fmt.Fprintf(stderr, "FAILED: %v\n", o.err)
		}
		if err := m.report(report, o); err != nil {
			return err
		}
	}
	if failed > 0 {
		return fmt.Errorf("%d of %d commands failed; %s says why", failed, len(s.marks), s.report)
	}
	return nil
}

func list(w io.Writer, marks []mark) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	for _, m := range marks {
		fmt.Fprintf(t, "%v\t%s:%d\t%s\n", m.takes, m.file, m.line, strings.ReplaceAll(m.command, "\n", "\n\t\t"))
	}
	fmt.Fprintf(t, "%v\tin all\n", total(marks))
	return t.Flush()
}

func total(marks []mark) (d time.Duration) {
	for _, m := range marks {
		d += m.takes
	}
	return d
}
