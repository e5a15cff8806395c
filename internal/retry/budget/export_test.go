package budget

import "time"

// NewBucket returns a bucket with the given balance, which belongs to no budget.
func NewBucket(now time.Duration, balance Tokens) *Bucket {
	l := new(Bucket)
	l.init(now, balance)
	return l
}

// Price returns the tokens that the retry costs.
func (r Retry) Price() Tokens { return r.price() }
