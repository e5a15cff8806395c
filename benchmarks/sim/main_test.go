package main

import (
	"bytes"
	"encoding/json"
	"io"
	"strings"
	"testing"
)

func output1(t *testing.T, args ...string) string {
	t.Helper()
	var out bytes.Buffer
	if err := run(append(args, "-quiet"), &out, io.Discard); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

// TestJSON checks that each run prints an object with the fields that programs rely on.
func TestJSON(t *testing.T) {
	out := output1(t, "-json", "-scenario", "S1", "-n", "5,10", "-seeds", "2", "-policy", "murmuration,no retries,backoff")
	lines := strings.Split(strings.TrimSpace(out), "\n")
	if len(lines) != 2*2*3 {
		t.Fatalf("%d lines, want 12", len(lines))
	}
	never := false
	for _, l := range lines {
		var o map[string]any
		if err := json.Unmarshal([]byte(l), &o); err != nil {
			t.Fatal(err)
		}
		for _, field := range []string{"scenario", "n", "seed", "policy", "amplification", "peak", "goodput", "recovery_s", "attempts_down", "trips"} {
			if _, ok := o[field]; !ok {
				t.Errorf("no %s in %s", field, l)
			}
		}
		never = never || o["policy"] == "backoff" && o["recovery_s"] == nil
	}
	if !never {
		t.Error("retries without a budget recover from S1; they are not to")
	}
}

// TestSameSeedSameOutput checks that concurrent runs do not affect each other.
func TestSameSeedSameOutput(t *testing.T) {
	args := []string{"-json", "-scenario", "S3,S9-well", "-n", "10", "-seeds", "2", "-policy", "all", "-fault", "none,loss+churn"}
	one := output1(t, append(args, "-workers", "1")...)
	if many := output1(t, append(args, "-workers", "4")...); one != many {
		t.Error("the same flags give different results with four workers")
	}
}

func TestTables(t *testing.T) {
	args := []string{"-scenario", "S1", "-n", "5", "-seeds", "1", "-policy", "murmuration/0.3,local,grpc a6", "-rho", "0.5,0.8", "-timeout", "500ms"}
	if out := output1(t, args...); !strings.Contains(out, "S1, 5 members, load 0.5 of 1000/s, timeout 0.5s") || !strings.Contains(out, "murmuration/0.3") {
		t.Errorf("the table is\n%s", out)
	}
	if out := output1(t, append(args, "-markdown")...); !strings.Contains(out, "| scenario, members | murmuration/0.3 | local | grpc a6 |") {
		t.Errorf("the table is\n%s", out)
	}
	if out := output1(t, "-markdown", "-scenario", "S1,S2", "-n", "5,10", "-seeds", "1", "-policy", "murmuration"); !strings.HasPrefix(out, "| scenario | 5 members | 10 members |\n|---|---|---|\n| S1 | ") || strings.Count(out, "\n") != 4 {
		t.Errorf("the table of one policy is\n%s", out)
	}
	if out := output1(t, "-scenario", "S1", "-n", "5", "-seeds", "1", "-policy", "murmuration", "-shadow", "0,2"); !strings.Contains(out, "timeout 1s, 2 in shadow mode\n") {
		t.Errorf("the table is\n%s", out)
	}
	pods := []string{"-scenario", "P1,P6", "-n", "5", "-seeds", "1", "-policy", "round robin,linkerd"}
	if out := output1(t, append(pods, "-markdown")...); strings.Count(out, "| scenario, members | round robin | linkerd |\n") != 2 || strings.Count(out, "\n| P6, 5 | ") != 2 {
		t.Errorf("the tables of single pods are\n%s", out)
	}
	if out := output1(t, pods...); !strings.Contains(out, " attempts at the bad pods; half of the members eject them after - s") {
		t.Errorf("the table of single pods is\n%s", out)
	}
	quiet := []string{"-scenario", "Q-equal", "-n", "5", "-seeds", "1", "-policy", "quiet", "-rho", ".5"}
	if out := output1(t, append(quiet, "-markdown")...); !strings.Contains(out, "| scenario, members | murmuration/once | round robin | least request |") || !strings.Contains(out, "\n| Q-equal, 5, 0.5 | ") {
		t.Errorf("the table of quiet days is\n%s", out)
	}
	if out := output1(t, quiet...); strings.Count(out, "; 0.000 % fail; 0 warnings\n") != 6 {
		t.Errorf("the table of quiet days is\n%s", out)
	}
	if out := output1(t, "-alone", "-markdown", "-scenario", "S1,F1r", "-n", "1", "-seeds", "1", "-policy", "murmuration,murmuration/0.3,murmuration/once,failsafe"); !strings.Contains(out, "| scenario, members | local | local/0.3 | local/once | failsafe |") {
		t.Errorf("the table of clients that are alone is\n%s", out)
	}
	for set, column := range map[string]string{"all": "local | no retries", "zoned": "local | no retries", "pods": "local | round robin", "quiet": "local/once | round robin"} {
		if l, err := findPolicies(set, true); err != nil || l[0].Name+" | "+l[1].Name != column {
			t.Errorf("the first of %s, alone, are %s and %s; %v", set, l[0].Name, l[1].Name, err)
		}
	}
	if out := output1(t, "-list"); !strings.Contains(out, "S11r") || !strings.Contains(out, "crash-steward") {
		t.Errorf("the list is\n%s", out)
	}
	if out := output1(t, "-trace", "-scenario", "S1", "-n", "5", "-seeds", "1", "-policy", "murmuration"); !strings.Contains(out, "decides on svc/a: dim") {
		t.Error("the trace tells of no decision")
	}
}

func TestDefaults(t *testing.T) {
	args := []string{"-scenario", "S1s", "-n", "3", "-capacity", "20", "-seeds", "1"}
	for _, c := range []struct {
		flags, want string
	}{
		{"-policy defaults -losses", "| plain (deadline 10s, no attempt timeout) | local/defaults (deadline 10s, no attempt timeout) | murmuration/defaults (deadline 10s, no attempt timeout) |\n"},
		{"-policy plain -losses", "| S1s, 3 (load 0.8 of 20/s) | 0.0 % / "},
		{"-policy defaults -alone -losses", "| local/defaults (deadline 10s, no attempt timeout) |\n"},
		{"-policy local,murmuration/wait -deadline 3s -losses", "| local (deadline 3s, timeout 1s) | murmuration/wait (deadline 3s, timeout 1s) |\n"},
		{"-policy murmuration/defaults -deadline 3s", "load 0.8 of 20/s, deadline 3s, no attempt timeout\n"},
		{"-policy local/defaults -markdown", "(load 0.8 of 20/s, deadline 10s, no attempt timeout)"},
		{"-policy plain -json", `"deadline_s":10,"untimed":true`},
	} {
		if out := output1(t, append(strings.Fields(c.flags), args...)...); !strings.Contains(out, c.want) {
			t.Errorf("%s prints\n%s\nwithout %q", c.flags, out, c.want)
		}
	}
}

func TestBadFlags(t *testing.T) {
	for _, args := range [][]string{
		{"-scenario", "S99"}, {"-policy", "prayer"}, {"-fault", "gremlins"}, {"-n", "0"}, {"-n", "ten"}, {"-shadow", "-1"}, {"-rho", "0"},
		{"-draw", "3"}, {"-map", "-draw", "3", "-n", "3"}, {"-map", "-draw", "-1"}, {"-map", "-draw", "3", "-keep", "x"}, {"-map", "-against", "prayer"}, {"-map", "-shadow", "1"}, {"-map", "-against", "murmuration"},
		{"-deadline", "-1s"}, {"-deadline", "1h"}, {"-map", "-deadline", "1s"}, {"-map", "-losses"},
		{"-timeout", "1"}, {"-capacity", "-3"}, {"-seeds", "0"}, {"S1"}, {"-trace", "-n", "1,2"}, {"-policy", "murmuration/x"},
	} {
		if err := run(append(args, "-quiet"), io.Discard, io.Discard); err == nil {
			t.Errorf("%v are taken", args)
		}
	}
}
