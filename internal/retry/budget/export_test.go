package budget

import "time"

// NewBucket returns a bucket with the given balance, which belongs to no budget.
func NewBucket(now time.Duration, balance Tokens) *Bucket {
	l := new(Bucket)
	l.init(now, balance)
	return l
}
