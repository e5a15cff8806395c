package attempts

import (
	"context"
	"testing"
	"time"
)

func TestHintAppliesToItsOwnGroup(t *testing.T) {
	download := new(Continuation)
	hint := &Hint{Group: "files", Endpoint: "a", Avoid: true, Continuation: download}
	if hint.ContinuationIn("files") != download {
		t.Error("the group does not get its continuation")
	}
	if hint.ContinuationIn("tokens") != nil || (*Hint)(nil).ContinuationIn("files") != nil {
		t.Error("another call counts as a continuation")
	}
	if got := hint.Lasting(); got == nil || *got != (Hint{Group: "files", Continuation: download}) {
		t.Errorf("later attempts get %+v", got)
	}
	if (&Hint{Endpoint: "a"}).Lasting() != nil || (*Hint)(nil).Lasting() != nil {
		t.Error("a hint without a continuation outlasts the first attempt")
	}
}

func TestWaitReportGetsTheDownstreamTime(t *testing.T) {
	type key struct{}
	report := NewWaitReport(context.WithValue(t.Context(), key{}, "value"))
	SetDownstreamTime(context.WithoutCancel(report), time.Second)
	SetDownstreamTime(t.Context(), time.Minute)
	if got := report.DownstreamTime(); got != time.Second {
		t.Errorf("it has %v", got)
	}
	if got := report.Value(key{}); got != "value" {
		t.Errorf("it passes on the value %v", got)
	}
	if got := (*WaitReport)(nil).DownstreamTime(); got != 0 {
		t.Errorf("a nil report has %v", got)
	}
}
