package gossip

import (
	"bytes"
	"context"
	"fmt"
	"runtime/pprof"
	"time"
)

// memberlist does not wait for its goroutines when it shuts down. A probe of an unresponsive peer
// runs until it times out: after a second, or up to eight on a bad network. So memberlist is
// started with a pprof label, which all its goroutines inherit. Close waits until no goroutine has
// the label, and in a profile the label shows which member a goroutine belongs to.
const (
	memberLabel      = "murmuration_member"
	maxProbeDuration = 10 * time.Second // the longest time that a probe takes
)

// labelled runs start and gives the member's label to all goroutines that it starts.
func labelled(member string, start func()) {
	ended := make(chan struct{})
	go func() { // a new goroutine leaves the caller's labels unchanged
		defer close(ended)
		pprof.Do(context.Background(), pprof.Labels(memberLabel, member), func(context.Context) { start() })
	}()
	<-ended
}

// awaitLabelled waits until no goroutine has the member's label.
func awaitLabelled(member string) error {
	label := fmt.Appendf(nil, "%q:%q", memberLabel, member)
	var profile bytes.Buffer
	for began, pause := time.Now(), time.Millisecond; ; pause = min(2*pause, 50*time.Millisecond) {
		profile.Reset()
		if err := pprof.Lookup("goroutine").WriteTo(&profile, 1); err != nil {
			return fmt.Errorf("gossip: close: %w", err)
		}
		switch {
		case !bytes.Contains(profile.Bytes(), label):
			return nil
		case time.Since(began) > maxProbeDuration:
			return fmt.Errorf("gossip: close: some goroutines of memberlist still run after %v; a goroutine profile shows what they wait for, under the label %s", maxProbeDuration, label)
		}
		time.Sleep(pause)
	}
}
