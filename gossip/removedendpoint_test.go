package gossip

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// TestRemovedEndpointIsLogged checks that the log reports the removal of an unhealthy endpoint,
// such as an ejected pod that was replaced.
func TestRemovedEndpointIsLogged(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		log := &lines{}
		m := single(t, log)
		s := upstream.Resolve(m, "payments")
		for _, name := range []string{"good", "bad"} {
			ep, done := s.Hold(name)
			if name == "bad" {
				ep.Join(nil).SetEjectionFunc(func(time.Duration) model.Avoidance {
					return model.Avoidance{Share: .9, Fault: inspect.FaultFails, Source: inspect.SourceLocal, Age: time.Minute}
				})
			}
			time.Sleep(time.Minute)
			done()
		}
		time.Sleep(keepIdle + 2*tick)
		if log.count("an endpoint is ejected") != 1 || log.count("no longer uses an endpoint") != 1 || log.count("endpoint=good") != 0 {
			t.Errorf("told\n%s", log)
		}
	})
}
