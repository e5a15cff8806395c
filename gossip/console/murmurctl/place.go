package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/user"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/gossip/console/internal/scope"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model"
)

// sharedUser is the login name that several people typically share on a host. Overrides with this
// author cannot be told apart by name, so one could overrule another without a confirmation.
const sharedUser = "root"

// login returns the name of the user who runs the command, which is the default author. Under sudo
// it returns the invoking user: "root" does not tell other operators whom to contact, and two
// people who are both root could overrule each other without a confirmation.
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

// place implements the command place. It resolves the scope, checks for conflicts, and signs one
// override for each resulting scope.
func place(ctx context.Context, args []string, out, errs io.Writer) error {
	f := newFlags("place", errs)
	at := f.requiredString("console", "URL of a member's console")
	keyFile := f.requiredString("key", "file of the operator's private key")
	cluster := f.requiredString("cluster", "name of the cluster that the override is for; it is part of what is signed, and the console must belong to it")
	kind := f.requiredString("kind", "one of "+model.OverrideKinds())
	service := f.requiredString("service", "name of the service; \"*\" is all of them, for -kind local-rules")
	endpoint := f.String("endpoint", "", "name of the endpoint, as in any alert, span, log or console; if empty, the override is for the whole service")
	life := f.duration("for", 30*time.Minute, "`duration` of the override, at most 24h")
	author := f.String("author", login(), "who places the override; the default is the login name and the owner of the token")
	reason := f.requiredString("reason", "why the override is placed; shown wherever the override is listed, and in the errors of calls that it refuses")
	over := f.String("over", "", "ID of another person's override that this one contradicts, or its first digits; several are separated by commas")
	force := f.Bool("force", false, "place the override although the console's member does not know the service or the endpoint")
	if err := f.parse(args); err != nil {
		return err
	}
	key, err := privateKey(*keyFile, errs)
	if err != nil {
		return err
	}
	if *life <= 0 || *life > inspect.MaxOverrideLife {
		return fmt.Errorf("-for is %v; it must be more than 0 and at most 24h", *life)
	}
	o := gossip.Override{Service: *service, Endpoint: *endpoint, Author: *author, Reason: *reason}
	if err := o.Kind.UnmarshalText([]byte(*kind)); err != nil {
		return err
	}
	if o.Service == model.AllServices && !model.ForbidsEndpoint(o.Kind) {
		return fmt.Errorf("-service %q goes with -kind %v only; place a %v for each service", o.Service, inspect.LocalRules, o.Kind)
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
		if err := r.checkConflicts(ctx, key, *cluster, &one, *over, user); err != nil {
			return err
		}
		all = append(all, one)
	}
	if err := r.checkValidity(&o); err != nil {
		return err
	}
	printNote(errs, resolved.Note)
	if note := r.clockSkewWarning(); note != "" {
		fmt.Fprintf(errs, "note: %s, so the override may end earlier or later than -for says\n", note)
	}
	for _, one := range all {
		if o, err = r.signAndPlace(ctx, errs, key, *cluster, one); err != nil {
			return err
		}
		fmt.Fprintf(terminal{out}, "in force: %s of %s until %s, ID %s\n", o.Kind, model.Scope(&o), formatTime(o.Expires), o.ID)
	}
	if o.Author == sharedUser {
		fmt.Fprintf(errs, "note: the author is %s; give your name with -author, so that other operators know whom to contact and must confirm before they overrule you\n", sharedUser)
	}
	return nil
}

// revoke implements the command revoke.
func revoke(ctx context.Context, args []string, out, errs io.Writer) error {
	f := newFlags("revoke", errs)
	at := f.requiredString("console", "URL of a member's console")
	keyFile := f.requiredString("key", "file of the operator's private key")
	cluster := f.requiredString("cluster", "name of the cluster, which is part of what is signed")
	id := f.requiredString("id", "ID of the override, or its first digits")
	author := f.String("author", login(), "who revokes the override")
	reason := f.requiredString("reason", "why the override is revoked")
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
	if o.Kind == 0 {
		return errors.New("this version of murmurctl does not know the kind of that override; use the version of the console's release")
	}
	if _, err := r.signAndPlace(ctx, errs, key, *cluster, o.Revocation(*author, *reason, time.Now().UTC().Truncate(time.Second))); err != nil {
		return err
	}
	fmt.Fprintf(terminal{out}, "revoked: %s of %s, ID %s\n", o.Kind, model.Scope(&o), o.ID)
	return nil
}
