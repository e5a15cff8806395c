package gossip

import (
	"bytes"
	"context"
	"fmt"
	"runtime/pprof"
	"sync"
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
	deadline := time.Now().Add(maxProbeDuration)
	for pause := time.Millisecond; ; pause = min(2*pause, 50*time.Millisecond) {
		requested := time.Now()
		profile, err := goroutineProfiles.take()
		if err != nil {
			return fmt.Errorf("gossip: close: %w", err)
		}
		switch {
		case !bytes.Contains(profile, label):
			return nil
		case requested.After(deadline): // a slow profile shows the goroutines as they were when it began
			return fmt.Errorf("gossip: close: some goroutines of memberlist still run after %v; a goroutine profile shows what they wait for, under the label %s", maxProbeDuration, label)
		}
		// A process with many goroutines spends at most half of the wait on profiles.
		time.Sleep(max(pause, time.Since(requested)))
	}
}

var goroutineProfiles = profiler{collect: collectGoroutines}

func collectGoroutines() ([]byte, error) {
	var profile bytes.Buffer
	err := pprof.Lookup("goroutine").WriteTo(&profile, 1)
	return profile.Bytes(), err
}

// profiler coalesces concurrent requests for a profile. A profile is expensive, so members that
// close together would otherwise starve the goroutines that they wait for.
type profiler struct {
	collect    func() ([]byte, error)
	collecting sync.Mutex // held during collect

	mu   sync.Mutex
	next func() ([]byte, error) // the result of a collection that has not begun yet, or nil
}

// take returns a profile that began after the call. The caller must not modify it.
func (p *profiler) take() ([]byte, error) {
	result := p.request()
	return result()
}

// request joins the next collection, and returns a function that waits for its result.
func (p *profiler) request() func() ([]byte, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.next == nil {
		p.next = sync.OnceValues(p.collectNext)
	}
	return p.next
}

func (p *profiler) collectNext() ([]byte, error) {
	p.collecting.Lock()
	defer p.collecting.Unlock()
	p.mu.Lock()
	p.next = nil
	p.mu.Unlock()
	return p.collect()
}
