package member_test

import (
	"testing"

	"github.com/murmuration-go/murmuration/internal/slow"
)

func TestMain(m *testing.M) { slow.Computing(m) }
