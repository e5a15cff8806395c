package main

import "testing"

// TestEachAnswerArrivesOnce also shows that no answer is cut, because each takes longer than the
// AttemptTimeout.
func TestEachAnswerArrivesOnce(t *testing.T) {
	for _, f := range faults {
		t.Run(f.name, func(t *testing.T) {
			t.Parallel()
			r, err := run(f)
			if err != nil || r.answers["openai"]+r.answers["anthropic"] != calls {
				t.Errorf("the answers were %v: %v", r.answers, err)
			}
			if r.rejected > replicas {
				t.Errorf("%d requests were over the limit, want at most one from each replica", r.rejected)
			}
		})
	}
}
