//go:build linux

package main

import (
	"context"
	"strings"
	"testing"
)

func TestCount(t *testing.T) {
	failure := context.DeadlineExceeded
	var got result
	got.count([]outcome{
		{request: request{method: readMethod, key: 1}, err: failure},
		{request: request{method: writeMethod, key: 1}, err: failure},
		{request: request{method: writeMethod, key: 2}, err: failure},
		{request: request{method: writeMethod, key: 3}},
	}, map[int64]int{1: 1, 3: 3})
	if want := (result{requests: 4, failed: 3, failedButWritten: 1, duplicates: 2}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestReport(t *testing.T) {
	var out strings.Builder
	report{
		faults:  []fault{{name: "pause"}, {name: "not run"}},
		clients: []client{{name: "a"}},
		results: map[cell][]result{{"pause", "a"}: {{requests: 10, failed: 9}, {failed: 1}, {failed: 2}}},
	}.print(&out)
	want := "| failed requests | requests | a |\n|---|--:|--:|\n| pause | 10 | **2** (9, 1, 2) |\n\n| CPU"
	if !strings.HasPrefix(out.String(), want) {
		t.Errorf("got\n%s\nwant the prefix\n%s", &out, want)
	}
}
