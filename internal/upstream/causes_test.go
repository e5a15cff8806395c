package upstream

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model"
)

// TestCauses checks that an endpoint reports the cause chains of the last ten seconds, and those of
// an incident.
func TestCauses(t *testing.T) {
	var none *Endpoint
	none.RecordCause(0, "payments")
	if none.Causes(0) != nil {
		t.Error("there is no endpoint")
	}
	e := NewService("orders").Endpoint("eu")
	now := time.Hour
	e.RecordCause(now, "stock")
	from, _ := e.CausesSince(nil)
	for range 40 {
		now += 100 * time.Millisecond
		e.RecordCause(now, "payments ledger")
	}
	e.RecordCause(now, "*")
	e.RecordCause(now, "")
	tell := func(all []inspect.Blame) string { return fmt.Sprint(all) }
	if got, want := tell(e.Causes(now)), "[payments > ledger (40) none of its calls (1) stock (1)]"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
	if got, want := model.MostBlamed(e.Causes(now)).String(), "40 of 42 failed responses say that its call to payments > ledger failed"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
	_, since := e.CausesSince(from)
	if got, want := tell(since), "[payments > ledger (40) none of its calls (1)]"; got != want {
		t.Errorf("since then %s, want %s", got, want)
	}
	if all := e.Causes(now + 11*time.Second); len(all) != 0 {
		t.Errorf("still %v", all)
	}
	for i := range 100 * maxCauses {
		e.RecordCause(now, fmt.Sprint("made-up-", i))
	}
	if all := e.Causes(now); len(all) != model.MaxBlames || len(e.causeCounts().all) > maxCauses || !slices.Equal(all[0].Services, []string{"payments", "ledger"}) {
		t.Errorf("%d words are kept: %v", len(e.causeCounts().all), all)
	}
}
