package userhash

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/criticality"
)

// TestHashIsKeyed checks that a user has the same hash for an hour in all processes with the same
// key, and that a name that is admitted first cannot be chosen without the key.
func TestHashIsKeyed(t *testing.T) {
	t.Cleanup(func() { Share([]byte("of the other tests")) })
	at := time.Date(2030, 5, 6, 7, 0, 0, 0, time.UTC)
	const users = 2000
	with := func(key byte, at time.Time) (all []criticality.UserHash) {
		Share(bytes.Repeat([]byte{key}, 32))
		for i := range users {
			all = append(all, Of(fmt.Sprint("user ", i), at))
		}
		return all
	}
	first := with(1, at)
	early := func(all []criticality.UserHash) (n int) { // counts the users that are in the first tenth with both keys
		for i := range all {
			if first[i] <= criticality.UserHash(model.AdmitAll/10) && all[i] <= criticality.UserHash(model.AdmitAll/10) {
				n++
			}
		}
		return n
	}
	if n := early(first); n < users/20 || n > users/5 {
		t.Errorf("%d of %d users come among the first tenth", n, users)
	}
	if n := early(with(1, at.Add(59*time.Minute))); n != early(first) {
		t.Errorf("%d of them still do in the same hour", n)
	}
	for what, n := range map[string]int{"in the next hour": early(with(1, at.Add(time.Hour))), "with another key": early(with(2, at))} {
		if n > users/25 {
			t.Errorf("%d of them do %s, too", n, what)
		}
	}
}
