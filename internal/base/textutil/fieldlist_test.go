package textutil

import (
	"slices"
	"testing"
)

func TestElements(t *testing.T) {
	for _, tc := range []struct{ values, want []string }{
		{nil, nil},
		{[]string{"", " , ,"}, nil},
		{[]string{"no"}, []string{"no"}},
		{[]string{"no", "later"}, []string{"no", "later"}},
		{[]string{"no, later"}, []string{"no", "later"}},
		{[]string{"no,later", "\ta b ,"}, []string{"no", "later", "a b"}},
		{[]string{" 1\n "}, []string{"1\n"}},
	} {
		if got := slices.Collect(Elements(tc.values)); !slices.Equal(got, tc.want) {
			t.Errorf("%q has the elements %q, want %q", tc.values, got, tc.want)
		}
	}
}

func TestHasElement(t *testing.T) {
	for value, want := range map[string]bool{"no": true, "NO, later": true, "later,no": true, "": false, "not": false, "no later": false} {
		if got := HasElement([]string{value}, "no"); got != want {
			t.Errorf("%q: got %v, want %v", value, got, want)
		}
	}
}
