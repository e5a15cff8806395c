package quorum

import "time"

// Voices remembers who has said something last, and when another member did. In the zero Voices nobody has.
type Voices struct {
	Last  string        // the member
	At    time.Duration // when it did
	other time.Duration
}

// longAgo is before anything that counts. Time may begin at any value.
const longAgo = 1000 * time.Hour

// Hear takes in that a member says it.
func (v *Voices) Hear(now time.Duration, member string) {
	if v.Last == "" {
		v.other = now - longAgo
	} else if v.Last != member {
		v.other = v.At
	}
	v.Last, v.At = member, now
}

// Since returns how many members have said it after some time: 0, 1, or 2 for two or more.
func (v *Voices) Since(then time.Duration) int {
	switch {
	case v.Last == "" || v.At <= then:
		return 0
	case v.other <= then:
		return 1
	}
	return 2
}
