// Murmurctl finds out what is wrong with a cluster's network, places, lists and revokes operators'
// overrides through the console of any member, and reports on incidents.
//
//	murmurctl check -cluster shop -seeds dns+shop-gossip.default.svc:7960 -keys /etc/shop/gossip.key
//
// Run check on a host or in a pod of the service, with the service's own settings. Flags may be left
// out if the variables are set that gossip.Config.FromEnvironment reads. It joins the cluster for some
// seconds, asks every member for an answer by TCP and by UDP, and says what is wrong and what to do.
//
//	murmurctl keygen -out operator.pem
//	murmurctl place -console http://10.0.0.7:6060/debug/murmuration/ -key operator.pem \
//		-cluster shop -kind force-open -service payments -endpoint eu -for 30m -reason "deploy 4711 corrupts carts"
//	murmurctl list -console http://10.0.0.7:6060/debug/murmuration/
//	murmurctl revoke -console http://10.0.0.7:6060/debug/murmuration/ -key operator.pem -cluster shop -id 1f… -reason "rolled back"
//
//	murmurctl report -html report.html -console http://10.0.0.7:6060/debug/murmuration/,http://10.0.0.8:6060/debug/murmuration/
//	kubectl logs -l gossip=shop --tail=-1 | murmurctl report
//	murmurctl incidents -json incidents-*.jsonl.gz
//
//	murmurctl version
//
// The commands incidents and report read the records that members make of incidents: from consoles,
// or from the logs that are named behind the flags or come on standard input. Those may be the files
// of gossip.Config.IncidentFile, whole logs of a program, as text or JSON, or what a log store has exported, in UTF-8 or
// UTF-16, and compressed by gzip, bzip2 or zip or not at all.
// Consoles also supply the incidents that are still going on.
// They merge what several members have recorded of the same incident, and skip what comes twice.
// A report says what callers experienced, what the cluster did to the calls, or would have done to those of members in shadow
// mode, and what other ways of calling would have done.
//
// Murmurctl signs an override itself, with a private key that no member has. So somebody who
// breaks into a member cannot place overrides. Add the public key, which the commands keygen and
// public print, to gossip.Config.Operators of all members.
//
// The command place accepts an endpoint as any alert, span, log or console spells it, and signs the
// name that members use. It fails for a name that matches nothing known, unless -force is given.
//
// The console's console.Options.Authorize decides who may place overrides. If it asks for a
// bearer token, set the environment variable MURMURCTL_TOKEN.
//
// The exit status is 0 on success, 1 on failure, or if check has found a problem, and 2 on wrong usage.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"os/user"
	"slices"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/gossip/console/internal/scope"
	"github.com/murmuration-go/murmuration/internal/base/textutil"
	"github.com/murmuration-go/murmuration/internal/model"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	context.AfterFunc(ctx, stop) // a second interrupt ends what the first one has not, such as reading a pipe
	status := run(ctx, os.Args[1:], os.Stdout, os.Stderr)
	stop()
	os.Exit(status)
}

// errUsage is returned after the usage has been printed.
var errUsage = errors.New("wrong usage")

type command struct {
	name, what string
	run        func(ctx context.Context, args []string, out, errs io.Writer) error
}

var commands = []command{
	{"check", "join a cluster for a few seconds and report problems with its network and keys", check},
	{"keygen", "create an operator's key pair and print the public key", keygen},
	{"public", "print the public key that belongs to a private key", public},
	{"place", "sign an override and put it in force", place},
	{"list", "list the overrides in force", listAll},
	{"revoke", "end an override", revoke},
	{"incidents", "list the incidents that members have recorded", incidents},
	{"report", "report what callers experienced in incidents, and what the cluster did", tellAll},
	{"version", "print the version of murmurctl", version},
}

func run(ctx context.Context, args []string, out, errs io.Writer) int {
	if len(args) == 1 && (args[0] == "-version" || args[0] == "--version") {
		args = []string{"version"}
	}
	if len(args) > 0 {
		for _, c := range commands {
			if c.name != args[0] {
				continue
			}
			to := &printer{to: out}
			err := c.run(ctx, args[1:], to, errs)
			if err == nil && to.err != nil {
				err = fmt.Errorf("done, but the result could not be printed: %w", to.err)
			}
			switch {
			case err == nil, errors.Is(err, flag.ErrHelp):
				return 0
			case errors.Is(err, errUsage):
				return 2
			case errors.Is(err, errUnhealthy):
				return 1
			}
			fmt.Fprintf(terminal{errs}, "murmurctl %s: %v\n", c.name, err)
			return 1
		}
		if slices.Contains([]string{"help", "-h", "-help", "--help"}, args[0]) {
			usage(out)
			return 0
		}
		fmt.Fprintf(terminal{errs}, "murmurctl: there is no command %q; the command comes first, and its flags follow\n", args[0])
	}
	usage(errs)
	return 2
}

func usage(to io.Writer) {
	fmt.Fprintln(to, "usage: murmurctl COMMAND [flags]; murmurctl COMMAND -h lists the flags")
	for _, c := range commands {
		fmt.Fprintf(to, "  %-9s %s\n", c.name, c.what)
	}
}

// printer remembers the first error, as of a full disk.
type printer struct {
	to  io.Writer
	err error
}

func (p *printer) Write(text []byte) (int, error) {
	n, err := p.to.Write(text)
	if p.err == nil {
		p.err = err
	}
	return n, err
}

// flags is a flag set that knows which of its flags are required.
type flags struct {
	*flag.FlagSet
	errs io.Writer
	must []string
	from map[string]string // the environment variables that may stand in for flags, by the flags' names
	logs bool              // files may be named beside the flags

	files []string
}

func newFlags(name string, errs io.Writer) *flags {
	f := &flags{FlagSet: flag.NewFlagSet(name, flag.ContinueOnError), errs: errs, from: map[string]string{}}
	f.SetOutput(errs)
	return f
}

// need defines a required flag.
func (f *flags) need(name, what string) *string {
	f.must = append(f.must, name)
	return f.String(name, "", what)
}

// setting defines a flag for a setting of the service, which may stand in the environment: see gossip.Config.FromEnvironment.
func (f *flags) setting(name, variable, what string) *string {
	f.from[name] = variable
	return f.String(name, textutil.TrimVariable(os.Getenv(variable)), what+"; without this flag, what "+variable+" says")
}

// span defines a flag for a duration.
func (f *flags) span(name string, d time.Duration, what string) *time.Duration {
	f.Var((*span)(&d), name, what)
	return &d
}

// span is a duration as a flag.
type span time.Duration

func (s *span) String() string { return time.Duration(*s).String() }

func (s *span) Set(text string) error {
	d, err := time.ParseDuration(text)
	if err != nil {
		return errors.New("a duration is a number with its unit, such as 30s, 30m or 1h30m")
	}
	*s = span(d)
	return nil
}

// split parses the flags, which may also stand behind files, unless those follow a "--".
func (f *flags) split(args []string) error {
	for {
		if err := f.Parse(args); err != nil || f.NArg() == 0 {
			return err
		}
		rest := f.Args()
		if last := len(args) - len(rest) - 1; !f.logs || last >= 0 && args[last] == "--" {
			f.files = append(f.files, rest...)
			return nil
		}
		f.files, args = append(f.files, rest[0]), rest[1:]
	}
}

func (f *flags) parse(args []string) error {
	if err := f.split(args); err != nil {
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
	for _, name := range f.must {
		if f.Lookup(name).Value.String() == "" {
			missing = append(missing, "-"+name)
			if v := f.from[name]; v != "" {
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
	case len(f.files) > 0 && !f.logs:
		fmt.Fprintf(f.errs, "murmurctl %s: unexpected argument %q\n", f.Name(), f.files[0])
		return errUsage
	}
	return nil
}

// nobody is the user as whom several people work on one host. None of them would be asked before overruling another one.
const nobody = "root"

// login returns the name of the user who runs the command, the default author. With sudo it is the name of who has called that:
// nobody could ask root, and two people who are both root would overrule each other unasked.
func login() string {
	u, err := user.Current()
	if err != nil {
		return ""
	}
	if who := os.Getenv("SUDO_USER"); who != "" && u.Uid == "0" {
		return who
	}
	return u.Username
}

func place(ctx context.Context, args []string, out, errs io.Writer) error {
	f := newFlags("place", errs)
	at := f.need("console", "URL of a member's console")
	keyFile := f.need("key", "file of the operator's private key")
	cluster := f.need("cluster", "name of the cluster that the override is for; it is part of what is signed, and the console must belong to it")
	kind := f.need("kind", "one of "+model.OverrideKinds())
	service := f.need("service", "name of the service; \"*\" is all of them, for -kind local-rules")
	endpoint := f.String("endpoint", "", "name of the endpoint, as in any alert, span, log or console; if empty, the override is for the whole service")
	life := f.span("for", 30*time.Minute, "`duration` of the override, at most 24h")
	author := f.String("author", login(), "who places the override; the default is the login name and the owner of the token")
	reason := f.need("reason", "why the override is placed; shown wherever the override is listed, and in the errors of calls that it refuses")
	over := f.String("over", "", "ID of another person's override that this one contradicts, or its first digits; several are separated by commas")
	force := f.Bool("force", false, "place the override although the console's member does not know the service or the endpoint")
	if err := f.parse(args); err != nil {
		return err
	}
	key, err := privateKey(*keyFile, errs)
	if err != nil {
		return err
	}
	if *life <= 0 || *life > 24*time.Hour {
		return fmt.Errorf("-for is %v; it must be more than 0 and at most 24h", *life)
	}
	o := gossip.Override{Service: *service, Endpoint: *endpoint, Author: *author, Reason: *reason}
	if err := o.Kind.UnmarshalText([]byte(*kind)); err != nil {
		return err
	}
	if o.Service == model.AllServices && !o.Kind.NoEndpoint() {
		return fmt.Errorf("-service %q goes with -kind %v only; place a %v for each service", o.Service, model.LocalRules, o.Kind)
	}
	o.Issued = time.Now().UTC()
	o.Expires = o.Issued.Add(*life)
	r := remote{at: *at}
	user := true
	f.Visit(func(set *flag.Flag) { user = user && set.Name != "author" })
	resolved, err := r.resolve(ctx, *cluster, &o)
	if err != nil {
		return err
	}
	if resolved.Unknown != "" && !*force && !slices.Contains(split(*over), scope.Confirmed) {
		return fmt.Errorf("not placed: %s\n  → correct the name, use the console of a member that calls it, or repeat the command with -force", resolved.Unknown)
	}
	// All checks come first, so that a question does not leave only some of the overrides placed.
	var all []gossip.Override
	for _, s := range resolved.Scopes {
		one := o
		one.Service, one.Endpoint = s.Service, s.Endpoint
		if err := r.ask(ctx, key, *cluster, &one, *over, user); err != nil {
			return err
		}
		all = append(all, one)
	}
	if err := r.inTime(&o); err != nil {
		return err
	}
	tell(errs, resolved.Note)
	if note := r.clocks(); note != "" {
		fmt.Fprintf(errs, "note: %s, so the override may end earlier or later than -for says\n", note)
	}
	for _, one := range all {
		if o, err = r.order(ctx, errs, key, *cluster, one); err != nil {
			return err
		}
		fmt.Fprintf(terminal{out}, "in force: %s of %s until %s, ID %s\n", o.Kind, model.Scope(&o), o.Expires.Local().Format(time.DateTime), o.ID)
	}
	if o.Author == nobody {
		fmt.Fprintf(errs, "note: the author is %s; give your name with -author, so that other operators know whom to contact and must confirm before they overrule you\n", nobody)
	}
	return nil
}

func revoke(ctx context.Context, args []string, out, errs io.Writer) error {
	f := newFlags("revoke", errs)
	at := f.need("console", "URL of a member's console")
	keyFile := f.need("key", "file of the operator's private key")
	cluster := f.need("cluster", "name of the cluster, which is part of what is signed")
	id := f.need("id", "ID of the override, or its first digits")
	author := f.String("author", login(), "who revokes the override")
	reason := f.need("reason", "why the override is revoked")
	if err := f.parse(args); err != nil {
		return err
	}
	key, err := privateKey(*keyFile, errs)
	if err != nil {
		return err
	}
	r := remote{at: *at}
	state, err := r.listOf(ctx, *cluster, nil)
	if err != nil {
		return err
	}
	o, err := state.find(*id)
	if err != nil {
		return err
	}
	if _, err := r.order(ctx, errs, key, *cluster, o.Revocation(*author, *reason, time.Now().UTC().Truncate(time.Second))); err != nil {
		return err
	}
	fmt.Fprintf(terminal{out}, "revoked: %s of %s, ID %s\n", o.Kind, model.Scope(&o), o.ID)
	return nil
}
