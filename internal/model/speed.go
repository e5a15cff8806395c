package model

import (
	"fmt"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
)

// Speed is how long an endpoint takes for the attempts that succeed. The zero Speed says that this is not known.
type Speed struct {
	Lately  time.Duration `json:"lately"`  // in the last half second with any
	Usually time.Duration `json:"usually"` // while all is well
}

// Unusual reports whether answers take clearly longer than usual.
func (s Speed) Unusual() bool { return s.Usually > 0 && 2*s.Lately > 3*s.Usually }

func (s Speed) String() string {
	return fmt.Sprintf("successes take %s, usually %s", clock.Format(s.Lately), clock.Format(s.Usually))
}
