package model

import "github.com/murmuration-go/murmuration/inspect"

// Tally counts how load shedding, open breakers and overrides have affected the calls to an
// endpoint. All counters are cumulative.
//
// The first group of fields counts what happened. The second is for shadow mode, in which a process
// records the cluster's decisions but does not obey them: it counts what would have happened if
// the process had obeyed.
type Tally struct {
	Refused    uint64              // first attempts that the cluster or an operator refused
	ByBreaker  uint64              // first attempts that this process's own breaker refused
	Suppressed uint64              // retries that were suppressed because none were allowed
	Diverted   uint64              // calls that made their last attempt at another endpoint
	ByClass    inspect.ClassCounts // Refused by priority class; see ClassCounts.Since

	WouldRefuse   inspect.Spared      // first attempts that would have been refused
	WouldSuppress inspect.Spared      // retries that would have been suppressed
	WouldDivert   uint64              // of WouldRefuse, calls that would have been diverted
	WouldByClass  inspect.ClassCounts // WouldRefuse by priority class
	WouldMiss     inspect.Missed      // first attempts that this process itself refused and diverted
}
