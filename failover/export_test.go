package failover

import (
	"context"
	"time"
)

// Exported for the tests of package failover_test.
const (
	DefaultDrainOver = defaultDrainOver
	DefaultWeight    = defaultWeight
)

// Line is where calls wait for room.
type Line struct{ line }

// Wait waits for the call's turn.
func (l *Line) Wait(ctx context.Context) bool { return l.wait(ctx, time.Hour) }

// Answer takes in an answer.
func (l *Line) Answer() { l.wake(lineWakes) }
