package model_test

import (
	"testing"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model"
)

func TestShowsShedding(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(*model.Advice)
		want   bool
	}{
		"retries are off":         {func(*model.Advice) {}, true},
		"retries are on":          {func(a *model.Advice) { a.Mode = inspect.RetryAll }, false},
		"calls are throttled too": {func(a *model.Advice) { a.AdmitRatio /= 2 }, false},
		"an outage has ended":     {func(a *model.Advice) { a.Outage.State = model.Recovering }, false},
		"an operator has decided": {func(a *model.Advice) { a.Source = inspect.SourceOperator }, false},
	} {
		a := model.Advice{AdmitRatio: model.AdmitAll, Mode: inspect.RetryNone, Source: inspect.SourceCluster}
		tc.change(&a)
		if got := a.ShowsShedding(); got != tc.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
