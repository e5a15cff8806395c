package combinations

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"time"
)

var (
	// inBubble matches the header of a goroutine in virtual time, and captures its state.
	inBubble = regexp.MustCompile(`(?m)^goroutine \d+ \[([^,\]]+).*synctest bubble \d+`)

	waitsForMutex = regexp.MustCompile(`^sync\.(RW)?Mutex\.`)
)

// watchForFreeze runs outside the bubble, and ends the process if virtual time has stopped. That
// happens in a deadlock, and otherwise only the timeout of go test would show it.
func watchForFreeze(ctx context.Context, seed uint64) {
	wasFrozen := false
	for sleep(ctx, 5*time.Second) {
		all := stacks()
		frozen := isFrozen(all)
		if frozen && wasFrozen {
			panic(fmt.Sprintf("seed %d is frozen:\n%s", seed, all))
		}
		wasFrozen = frozen
	}
}

// isFrozen reports whether all goroutines of the bubble are blocked, and one of them by a mutex. On a
// machine that is merely slow, one of them can run.
func isFrozen(stacks string) bool {
	frozen := false
	for _, header := range inBubble.FindAllStringSubmatch(stacks, -1) {
		state := header[1]
		if waitsForMutex.MatchString(state) {
			frozen = true
		} else if !strings.HasSuffix(state, "(durable)") {
			return false
		}
	}
	return frozen
}
