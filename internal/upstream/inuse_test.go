package upstream

import (
	"fmt"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/murmuration-go/murmuration/internal/testutil/property"
)

// TestInUse checks that a table never removes an entry in use, never exceeds its limit, and finds
// every entry by name.
func TestInUse(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		const most = 4
		table, users := NewInUse[int](most), map[string]int{}
		var uses []*Use[int]
		made := 0
		for now := time.Duration(1); now < 100; now++ {
			switch rapid.IntRange(0, 4).Draw(t, "do") {
			case 0, 1:
				name := fmt.Sprint(rapid.IntRange(0, 9).Draw(t, "name"))
				u, gone := table.Take(name, func() int { made++; return made })
				if full := u == nil; full != (len(users) == most && users[name] == 0) {
					t.Fatalf("no room for %s: %t, with %v in use", name, full, users)
				}
				if u != nil {
					users[name]++
					uses = append(uses, u)
				}
				for _, g := range gone {
					if users[g.Name] > 0 || g.Name == name {
						t.Fatalf("%s made room for %s", g.Name, name)
					}
				}
			case 2, 3:
				if len(uses) == 0 {
					continue
				}
				i := rapid.IntRange(0, len(uses)-1).Draw(t, "done")
				u := uses[i]
				uses = append(uses[:i:i], uses[i+1:]...)
				if u.Done(now); users[u.Name] == 1 {
					delete(users, u.Name)
				} else {
					users[u.Name]--
				}
			case 4:
				table.Forget(now - 10)
			}
			if n := len(table.All()); n > most {
				t.Fatalf("%d are kept", n)
			}
			for _, u := range uses {
				if v, ok := table.Get(u.Name); !ok || v != u.Value {
					t.Fatalf("%s is %d, %t; it was %d", u.Name, v, ok, u.Value)
				}
			}
		}
	})
}
