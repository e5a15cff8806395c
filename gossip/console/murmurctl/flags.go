package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/textutil"
)

// flags is a flag set that knows which of its flags are required.
type flags struct {
	*flag.FlagSet
	errs         io.Writer
	required     []string
	envVars      map[string]string // the environment variable that supplies a flag's default, by flag name
	acceptsFiles bool              // file arguments are allowed

	files []string
}

func newFlags(name string, errs io.Writer) *flags {
	f := &flags{FlagSet: flag.NewFlagSet(name, flag.ContinueOnError), errs: errs, envVars: map[string]string{}}
	f.SetOutput(errs)
	return f
}

// requiredString defines a required flag.
func (f *flags) requiredString(name, what string) *string {
	f.required = append(f.required, name)
	return f.String(name, "", what)
}

// setting defines a flag whose default comes from an environment variable of the service; see
// gossip.Config.FromEnvironment.
func (f *flags) setting(name, variable, what string) *string {
	f.envVars[name] = variable
	return f.String(name, textutil.TrimVariable(os.Getenv(variable)), what+"; without this flag, what "+variable+" says")
}

// duration defines a flag for a duration.
func (f *flags) duration(name string, d time.Duration, what string) *time.Duration {
	f.Var((*durationFlag)(&d), name, what)
	return &d
}

// durationFlag is a flag.Value for a duration, with an error message that shows the syntax.
type durationFlag time.Duration

func (s *durationFlag) String() string { return time.Duration(*s).String() }

func (s *durationFlag) Set(text string) error {
	d, err := time.ParseDuration(text)
	if err != nil {
		return errors.New("a duration is a number with its unit, such as 30s, 30m or 1h30m")
	}
	*s = durationFlag(d)
	return nil
}

// parseInterspersed parses flags that may be mixed with file arguments. All arguments after "--"
// are files.
func (f *flags) parseInterspersed(args []string) error {
	for {
		if err := f.Parse(args); err != nil || f.NArg() == 0 {
			return err
		}
		rest := f.Args()
		if last := len(args) - len(rest) - 1; !f.acceptsFiles || last >= 0 && args[last] == "--" {
			f.files = append(f.files, rest...)
			return nil
		}
		f.files = append(f.files, rest[0])
		args = rest[1:]
	}
}

func (f *flags) parse(args []string) error {
	if err := f.parseInterspersed(args); err != nil {
		if errors.Is(err, flag.ErrHelp) {
			return err
		}
		return errUsage
	}
	for _, a := range f.files {
		if strings.IndexAny(a, "\u2010\u2011\u2012\u2013\u2014\u2212") == 0 {
			fmt.Fprintf(terminal{f.errs}, "murmurctl %s: %s begins with a long dash, as word processors make it; type - instead\n", f.Name(), a)
			return errUsage
		}
	}
	var missing, variables []string
	for _, name := range f.required {
		if f.Lookup(name).Value.String() == "" {
			missing = append(missing, "-"+name)
			if v := f.envVars[name]; v != "" {
				variables = append(variables, v)
			}
		}
	}
	hint := ""
	if len(variables) > 0 {
		hint = "; or set " + list(variables) + ", as the service has them"
	}
	switch {
	case len(missing) > 0:
		fmt.Fprintf(f.errs, "murmurctl %s: missing required flags: %s%s\n", f.Name(), strings.Join(missing, ", "), hint)
		return errUsage
	case len(f.files) > 0 && !f.acceptsFiles:
		fmt.Fprintf(f.errs, "murmurctl %s: unexpected argument %q\n", f.Name(), f.files[0])
		return errUsage
	}
	return nil
}
