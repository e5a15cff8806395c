package criticality_test

import (
	"testing"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model/criticality"
)

func TestClassNames(t *testing.T) {
	for c := inspect.CriticalPlus; c <= inspect.Sheddable; c++ {
		if got, ok := criticality.ParseClass(c.String()); !ok || got != c {
			t.Errorf("%q is read as %v, %v", c, got, ok)
		}
	}
	if c, ok := criticality.ParseClass("urgent"); ok || c != inspect.Critical {
		t.Errorf("got %v, %v for an unknown name", c, ok)
	}
}
