package routing

import (
	"testing"
	"time"
)

// stuckScene has a request that was sent to the primary 3 s ago, and has as much time left.
func stuckScene(x *scene) {
	x.primary.overdue()
	x.standby.respondsIn(100 * ms)
	x.standby.succeededAt(now - sec)
}

func (x *scene) moves(retry bool, at time.Duration) bool {
	return x.set().BeginMove(x.primary, Stuck{Began: now - 3*sec, Left: 3 * sec, Retry: retry}, at)
}

func TestWhenAStuckRequestMoves(t *testing.T) {
	rules[bool]{
		{"the standby serves calls", unchanged, true},
		{"the primary is healthy", func(x *scene) { x.primary.state.Healthy = true }, false},
		{"the primary has served a call since", func(x *scene) { x.primary.succeededAt(now - 2*sec) }, false},
		{"the standby is unhealthy", func(x *scene) { x.standby.unhealthy() }, false},
		{"the standby is full", func(x *scene) { x.standby.full = true }, false},
		{"the standby fails its check", func(x *scene) { x.standby.badCheck = true }, false},
		{"the standby has a queue", func(x *scene) { x.standby.load.LongestWait = sec }, false},
		{"the standby is too far", func(x *scene) { x.standby.load.Baseline, x.standby.load.LongestWait = 2*sec, 2*sec }, false},
		{"a sibling has served nothing since", func(x *scene) { x.add(0) }, false},
		{"the standby has an unused sibling", func(x *scene) { x.add(1) }, true},
		{"the standby has a full sibling", func(x *scene) { x.add(1).full = true }, false},
		{"a limit may refuse the retry", func(x *scene) { x.standby.load.Limit = 10 }, false},
	}.check(t, stuckScene, func(x *scene) bool { return x.moves(true, now) })
}

func TestStuckRequestsMoveInTurn(t *testing.T) {
	var x scene
	x.primary, x.standby = x.add(0), x.add(1)
	stuckScene(&x)
	if !x.moves(false, now) || x.moves(false, now) {
		t.Fatal("want one move at one instant")
	}
	moved := 1
	for x.moves(false, now+time.Duration(moved)*ms) && moved < 100 {
		moved++
	}
	if moved < 10 || moved > 15 {
		t.Errorf("%d requests of 100 ms have moved, want as many as fit into half of 3 s", moved)
	}
	x.primary.history.EndMove()
	if !x.moves(false, now+100*ms) {
		t.Error("the end of a moved call has not made room for another")
	}
}
