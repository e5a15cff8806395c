package limits

import (
	"fmt"
	"time"
)

// Limit is what a vendor allows a whole account. The zero Limit is one that has yet to be learned.
type Limit struct {
	Count float64       // requests, tokens or points
	Per   time.Duration // in this time; 0: at the same time
	Burst float64       // at once; 0: most of the Count if Per is ten seconds or more, else what a second allows
}

// Check returns an error that names what is wrong with the limit, if anything.
func (l Limit) Check() error {
	switch {
	case l == Limit{}:
		return nil
	case !(l.Count > 0) || l.Count > maxCount:
		return fmt.Errorf("the Count is %v; want more than 0, and at most %g", l.Count, float64(maxCount))
	case l.Per < 0:
		return fmt.Errorf("the Per is %v; want a time, or 0 for calls at the same time", l.Per)
	case l.Burst != 0 && (!(l.Burst > 0) || l.Burst > maxCount):
		return fmt.Errorf("the Burst is %v; want more than 0, and at most %g, or 0 for the default", l.Burst, float64(maxCount))
	case l.Per > 0 && Rate(l) > maxCount:
		return fmt.Errorf("%v in %v is more than %g a second", l.Count, l.Per, float64(maxCount))
	}
	return nil
}

const maxCount = 1e9

// Known reports whether the limit has been set.
func (l Limit) Known() bool { return l.Count > 0 }

// Held reports whether the limit is one on calls at the same time.
func (l Limit) Held() bool { return l.Count > 0 && l.Per == 0 }

// Rate returns how much the limit allows a second; 0 if it is not known. For calls at the same time it is their number.
func Rate(l Limit) float64 {
	if l.Per <= 0 {
		return l.Count
	}
	return l.Count / l.Per.Seconds()
}
