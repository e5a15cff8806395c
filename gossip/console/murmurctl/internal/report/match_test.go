package report

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/inspect"
)

// during is a member's record of a fault of bank between two seconds.
func during(member string, from, to int) gossip.Incident {
	r := blaming(member, "bank", itself)
	r.Began, r.Ended = stall.Add(time.Duration(from)*time.Second), stall.Add(time.Duration(to)*time.Second)
	return causedBy("bank", "orders", r)
}

func TestMatching(t *testing.T) {
	left := during("a", 0, 5)
	left.Cut = true
	ejected := func(member string, at int) gossip.Incident {
		r := during(member, at, at)
		r.Cleared = r.Began.Add(30 * time.Second)
		return r
	}
	for _, tt := range []struct {
		name    string
		records []gossip.Incident
		want    string // the times and members of each incident
	}{
		{"one member, in quick succession", []gossip.Incident{during("a", 0, 8), during("a", 8, 20), during("a", 21, 22)}, "0-8 a, 8-20 a, 21-22 a"},
		{"one member, overlapping", []gossip.Incident{during("a", 0, 20), during("a", 10, 40)}, "0-20 a, 10-40 a"},
		{"several members", []gossip.Incident{during("a", 0, 30), during("b", 1, 30), during("c", 2, 40)}, "0-30 abc"},
		{"no overlap", []gossip.Incident{during("a", 0, 10), during("b", 12, 20)}, "0-10 a, 12-20 b"},
		{"a long record and two of one member", []gossip.Incident{during("a", 0, 100), during("b", 1, 20), during("b", 50, 100)}, "1-20 b, 50-100 ab"},
		{"a long record and two other members", []gossip.Incident{during("a", 0, 100), during("b", 1, 20), during("c", 80, 100)}, "1-20 ab, 80-100 c"},
		{"a record touches the previous fault", []gossip.Incident{during("a", 0, 20), during("a", 22, 60), during("b", 19, 60)}, "0-20 a, 22-60 ab"},
		{"one member leaves and another joins", []gossip.Incident{left, during("b", 0, 30), during("c", 20, 30)}, "20-30 abc"},
		{"only the times shown overlap", []gossip.Incident{ejected("a", 0), ejected("b", 1), ejected("c", 40)}, "0-0 ab, 40-40 c"},
		{"one short record", []gossip.Incident{during("a", 0, 3), during("b", 0, 30), during("c", 0, 30), during("d", 9, 30), during("e", 0, 30)}, "0-30 abcde"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var got []string
			for _, g := range Groups(tt.records) {
				var members []string
				for _, r := range g.Parts[0].Records {
					members = append(members, r.Member)
				}
				slices.Sort(members)
				got = append(got, fmt.Sprintf("%v-%v %s", g.Began.Sub(stall).Seconds(), g.Ended.Sub(stall).Seconds(), strings.Join(members, "")))
			}
			if got := strings.Join(got, ", "); got != tt.want {
				t.Errorf("got %s, want %s", got, tt.want)
			}
		})
	}
}

// TestOneForOne has a console with 27 incidents that follow each other closely, with and without a root cause.
func TestOneForOne(t *testing.T) {
	var records []gossip.Incident
	for i := range 27 {
		r := during("a", 30*i, 30*i+2+i)
		if i%9 > 5 {
			r.RootCause, r.Recovered, r.Endpoint = inspect.RootCause{}, time.Time{}, fmt.Sprint("pod-", i%2)
		}
		records = append(records, r)
	}
	r := New(now.AddDate(0, 0, -14), now, records, nil)
	sameTimes := func(g *Group, r gossip.Incident) bool { return g.Began.Equal(r.Began) && g.Ended.Equal(r.Ended) }
	if !slices.EqualFunc(r.Groups, records, sameTimes) {
		text, _ := write(t, r)
		t.Errorf("the incidents are not those of the records:\n%s", text)
	}
	if got, want := fmt.Sprint(r.Calendar().Ticks), "[14:00 14:05 14:10 14:15 14:20]"; got != want {
		t.Errorf("the calendar's axis is %s, want %s", got, want)
	}
}

func TestCoverage(t *testing.T) {
	bystander := causedBy("bank", "orders", gossip.Incident{Member: "b", Program: "batch", Service: "bank", Began: stall, Ended: stall.Add(148 * time.Second)})
	text, page := write(t, New(now.AddDate(0, 0, -14), now, []gossip.Incident{bystander}, nil))
	const want = "No calls are counted, because those of the replica b of batch were not affected. For the calls of orders, add their consoles or logs."
	if !strings.Contains(text, want) || !strings.Contains(page, want) {
		t.Errorf("the text or the page lacks %q:\n%s", want, text)
	}
	if strings.Contains(text, " 0 ") || strings.Contains(page, ">0<") {
		t.Errorf("a bystander's report has zeros:\n%s\n%s", text, page)
	}
	caller := during("o", 0, 148)
	caller.Program = "orders"
	if got, want := Groups([]gossip.Incident{bystander, caller})[0].Coverage(), "The counts cover the calls of the replica o of orders."; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
