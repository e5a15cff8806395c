//go:build linux

package main

import (
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/inspect"
)

func TestGrade(t *testing.T) {
	for _, test := range []struct {
		scenario scenario
		suspect  string
		want     grade
	}{
		{scenario{}, "leaf", healthy},
		{scenario{culprit: "leaf-0"}, "leaf-0", exact},
		{scenario{culprit: "leaf-0"}, "leaf", imprecise},
		{scenario{culprit: "leaf-0"}, "leaf-1", healthy},
		{scenario{culprit: "leaf"}, "leaf-1", imprecise},
		{scenario{culprit: "database"}, "leaf", healthy},
		{scenario{culprit: jobName, job: newJob}, "leaf", imprecise},
		{scenario{culprit: jobName, job: newJob}, "middle", healthy},
	} {
		if got := test.scenario.grade(test.suspect); got != test.want {
			t.Errorf("culprit %q, suspect %q: got grade %d, want %d", test.scenario.culprit, test.suspect, got, test.want)
		}
	}
}

func TestSuspectOfLine(t *testing.T) {
	r := record{members: []*member{{name: "leaf-0", podStatus: podStatus{Addr: "127.0.3.1:80"}}}}
	for line, want := range map[string]string{
		"middle has been failing since 12:00:00, because its calls to leaf fail: look at leaf. 3 calls failed": "leaf",
		"middle has been failing since 12:00:00; no downstream cause is known. 3 calls failed":                 "middle",
		"leaf has been slow since 12:00:00: look at 127.0.3.1:80. 3 calls failed":                              "leaf-0",
		"leaf has been slow since 12:00:00: look at host (127.0.3.1:80). 3 calls failed":                       "leaf-0",
		"middle has recovered": "",
	} {
		if got := r.suspectOfLine(line); got != want {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}

func TestPrintRootCauses(t *testing.T) {
	began := time.Unix(0, 0)
	accuse := func(second int, service string) sample {
		return sample{began.Add(time.Duration(second) * time.Second), view{
			RootCauses: []inspect.RootCause{{Kind: inspect.CulpritService, Service: service, Says: "look at " + service}},
			Statuses:   []failover.Status{{Service: service, Culprit: inspect.Culprit{Kind: inspect.CulpritService}}},
		}}
	}
	r := &record{
		scenario: scenario{fault: fault{name: "hang", length: 10 * time.Second}, culprit: "database"},
		began:    began,
		members: []*member{
			{program: "frontend", samples: []sample{accuse(1, "middle"), accuse(2, "middle"), accuse(5, "database")}},
			{program: "middle", samples: []sample{accuse(3, "database"), {at: began.Add(5 * time.Second)}}},
			{program: "leaf", samples: []sample{accuse(12, "database")}}, // frozen midway
		},
	}
	last := &r.members[0].samples[2]
	last.Incidents = []gossip.Incident{{RootCause: last.RootCauses[0], Began: began, Ended: began.Add(9 * time.Second)}}
	var table strings.Builder
	printRootCauses(&table, []*record{r})
	for _, want := range []string{
		"| hang | database | 0 of 0 | 3 s | 1 of 2 | 1, for up to 2s: **middle ×1** | 12 s | 1 of 3, 9 s | **middle ×1** | – |\n",
		"| hang | look at database |\n",
	} {
		if !strings.Contains(table.String(), want) {
			t.Errorf("the tables lack %q:\n%s", want, &table)
		}
	}
}
