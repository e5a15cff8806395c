package budget

import "time"

// New returns a ledger with the given balance, which belongs to no account.
func New(now time.Duration, balance Tokens) *Ledger {
	l := new(Ledger)
	l.open(now, balance)
	return l
}
