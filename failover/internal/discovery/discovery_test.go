package discovery_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/murmuration-go/murmuration/failover/internal/discovery"
	"github.com/murmuration-go/murmuration/internal/testutil/property"
)

// TestTimelines plays lookup results and failures over time. A step is "<seconds> <event>", where
// the event is a list of names (a result), "none" (an empty one), "fails" (a failed lookup) or
// "!name" (a call could not reach that pod). The pods then in use are written as name or
// name=share, with a ? after a missing pod.
func TestTimelines(t *testing.T) {
	for _, tc := range []struct{ name, steps string }{
		{"the first answer counts at once", `
			0 fails    |
			1 a,b,c    | a b c`},
		{"no answer takes anything away", `
			0 a,b,c    | a b c
			5 fails    | a b c
			99 fails   | a b c
			100        | a b c`},
		{"the order and duplicates mean nothing", `
			0 a,b,c    | a b c
			5 c,a,a,b  | a b c`},
		{"a third may go at once", `
			0 a,b,c    | a b c
			5 a,b      | a b`},
		{"so may most", `
			0 a,b,c,d  | a b c d
			5 a        | a`},
		{"missing pods go after half a minute, even if lookups fail", `
			0 a,b      | a b
			5 none     | a? b?
			34 fails   | a? b?
			35 fails   |`},
		{"an empty answer lacks all pods", `
			0 a,b      | a b
			5 none     | a? b?
			6 !a       | b?
			34 none    | b?
			35         |
			99 c,d     | c d`},
		{"a name that is missing briefly loses none", `
			0 a,b      | a b
			5 none     | a? b?
			30 a,b     | a b
			99 fails   | a b`},
		{"a pod that comes back was never away", `
			0 a,b,c,d  | a b c d
			5 none     | a? b? c? d?
			20 b,c     | b c
			36 a,b,c   | a=0.10 b c`},
		{"a missing pod that cannot be reached goes at once", `
			0 a,b,c,d  | a b c d
			4 !a       | a b c d
			5 none     | a? b? c? d?
			6 !d       | a? b? c?`},
		{"a new pod gets its share gently", `
			0 a,b,c    | a b c
			5 a,b,c,d  | a b c d=0.10
			10 a,b,c,d | a b c d=0.55
			15 a,b,c,d | a b c d`},
		{"but the old ones are not left alone with the calls", `
			0 a        | a
			5 a,b,c,d  | a b=0.56 c=0.56 d=0.56`},
		{"if all are new they count at once", `
			0 a,b      | a b
			5 c,d      | c d`},
		{"the only pod is replaced", `
			0 a        | a
			5 b        | b
			10 a       | a
			15 b       | b`},
		{"as many as before are all", `
			0 a,b,c    | a b c
			5 c,d,e    | c d=0.50 e=0.50`},
		{"so are fewer", `
			0 a,b,c,d  | a b c d
			5 e,f,g    | e f g`},
		{"pods that come back replace the others", `
			0 a,b,c    | a b c
			5 d,e,f    | d e f
			10 a,b,c   | a b c`},
		{"a pod that was not ready for a while is no reason for doubt", `
			0 a,b,c    | a b c
			5 b,c,d    | b c d=0.10
			60 a,b,c,d | a=0.10 b c d
			80 e,f,g,h | e f g h`},
		{"eight pods are no exception", `
			0 a,b,c,d,e,f,g,h  | a b c d e f g h
			5 b,c,d,e,f,g,h,i  | b c d e f g h i=0.10`},
	} {
		t.Run(tc.name, func(t *testing.T) {
			var p discovery.Pods
			for _, line := range strings.Split(strings.TrimSpace(tc.steps), "\n") {
				step, want, _ := strings.Cut(line, "|")
				var at int
				var event string
				_, _ = fmt.Sscan(step, &at, &event)
				now := time.Duration(at) * time.Second
				switch {
				case event == "":
				case event == "fails":
					p.Failed(now, .5)
				case event == "none":
					p.Update(now, .5, nil)
				case event[0] == '!':
					p.Unreached(event[1:])
				default:
					p.Update(now, .5, strings.Split(event, ","))
				}
				p.Expire(now)
				var got []string
				for _, q := range p.InUse(now) {
					s := q.Name
					if q.Missing {
						s += "?"
					}
					if q.Share < 1 {
						s += fmt.Sprintf("=%.2f", q.Share)
					}
					got = append(got, s)
				}
				if s := strings.Join(got, " "); s != strings.TrimSpace(want) {
					t.Errorf("after %q: %s, want %s", strings.TrimSpace(step), s, strings.TrimSpace(want))
				}
			}
		})
	}
}

// TestLookupSchedule checks that lookups run every 5 s, sooner after a failure or an unreachable
// pod, and that these early lookups back off while nothing changes.
func TestLookupSchedule(t *testing.T) {
	var p discovery.Pods
	names := []string{"a", "b", "c", "d"}
	now := time.Duration(0)
	next := func(event func(), want time.Duration) {
		t.Helper()
		event()
		if got := p.NextLookup() - now; got != want {
			t.Errorf("at %v the next lookup is in %v, want %v", now, got, want)
		}
		now = p.NextLookup()
	}
	answer := func() { p.Update(now, .5, names) }
	fail := func() { p.Failed(now, .5) }
	next(answer, 5*time.Second)
	for _, want := range []int{1, 2, 4, 5, 5} {
		next(fail, time.Duration(want)*time.Second)
	}
	next(answer, 5*time.Second)
	for _, want := range []int{1, 1, 2, 4, 5} {
		next(func() { answer(); p.Unreached("a") }, time.Duration(want)*time.Second)
	}
	names = names[1:]
	next(func() { answer(); p.Unreached("b") }, time.Second) // the result has changed
	p.Update(now, 0, names)
	early := p.NextLookup() - now
	p.Update(now, .999, names)
	if late := p.NextLookup() - now; early != 4*time.Second || late < 5900*time.Millisecond || late > 6*time.Second {
		t.Errorf("the next lookup is in %v to %v", early, late)
	}
}

// TestInvariants checks the rules on random histories. The pods in use are those of the latest result,
// unless that is empty. A missing pod stays no longer than MissingGrace, and not after a call has
// failed to reach it. No pod gets more than 1.5 times an even share.
func TestInvariants(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		var p discovery.Pods
		lacked := map[string]time.Duration{} // since when each pod has been missing from the results
		var last []string
		now := time.Duration(0)
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			now += time.Duration(rapid.IntRange(0, 8000).Draw(t, "ms")) * time.Millisecond
			random := rapid.Float64Range(0, .999).Draw(t, "random")
			name := rapid.Custom(func(t *rapid.T) string { return string(rune('a' + rapid.IntRange(0, 15).Draw(t, "pod"))) })
			lost := ""
			switch rapid.IntRange(0, 3).Draw(t, "event") {
			case 0:
				p.Failed(now, random)
			case 1:
				lost = name.Draw(t, "lost")
				p.Unreached(lost)
			default:
				names := rapid.SliceOfN(name, 0, 16).Draw(t, "names")
				for _, n := range last {
					lacked[n] = now
				}
				last = names
				p.Update(now, random, names)
			}
			p.Expire(now)
			use := p.InUse(now)
			sum, most := 0., 0.
			for _, q := range use {
				sum, most = sum+q.Share, max(most, q.Share)
				if q.Missing != (len(last) == 0) || !q.Missing && !slices.Contains(last, q.Name) {
					t.Fatalf("%+v, and the last answer is %q", q, last)
				}
				if q.Missing && (q.Name == lost || now-lacked[q.Name] >= discovery.MissingGrace) {
					t.Fatalf("%s is in use, and answers have lacked it for %v", q.Name, now-lacked[q.Name])
				}
				if !(q.Share > 0 && q.Share <= 1) {
					t.Fatalf("%+v", q)
				}
			}
			if n := float64(len(use)); n > 0 && most/sum > 1.5/n+1e-9 {
				t.Fatalf("one of %v has %.2f of the calls: %+v", n, most/sum, use)
			}
			for _, n := range last {
				if !slices.ContainsFunc(use, func(q discovery.Pod) bool { return q.Name == n }) {
					t.Fatalf("%s is listed and not in use", n)
				}
			}
			if p.NextLookup() < now-time.Hour || p.NextLookup() > now+6*time.Second {
				t.Fatalf("the next lookup is at %v, now is %v", p.NextLookup(), now)
			}
		}
	})
}
