package tokenbucket

import (
	"testing"
	"time"
)

func TestLateTimestampsEarnNoTokens(t *testing.T) {
	const perSecond, burst, seconds = 100, 20, 10
	b, allowed := New(perSecond, burst), 0
	for ms := range int64(seconds * 1000) {
		now := time.UnixMilli(ms - ms%3*50)
		b.SetRate(now, perSecond, burst)
		if b.AllowN(now, 1) {
			allowed++
		}
	}
	if allowed < perSecond*seconds || allowed > perSecond*seconds+burst {
		t.Errorf("%d tokens in %d s at %d a second with a burst of %d", allowed, seconds, perSecond, burst)
	}
}

func TestBucketFillsAfterTheClockIsSetBack(t *testing.T) {
	b := New(1, 1)
	b.Take(time.Unix(3600, 0))
	if b.AllowN(time.Unix(0, 0), 1) {
		t.Error("setting the clock back has filled the bucket")
	}
	if got := b.TokensAt(time.Unix(1, 0)); got != 1 {
		t.Errorf("%v tokens a second later, want 1", got)
	}
}
