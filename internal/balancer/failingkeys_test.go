package balancer

import "testing"

func TestFailingKeys(t *testing.T) {
	const key, sameSlot = 7, 7 + 64
	for name, tc := range map[string]struct {
		history func(*FailingKeys)
		want    bool
	}{
		"no attempt":                  {func(*FailingKeys) {}, false},
		"a failure":                   {func(f *FailingKeys) { f.Add(key) }, true},
		"a success after it":          {func(f *FailingKeys) { f.Add(key); f.Remove(key) }, false},
		"a success of another key":    {func(f *FailingKeys) { f.Add(key); f.Remove(sameSlot) }, true},
		"a failure that displaces it": {func(f *FailingKeys) { f.Add(key); f.Add(sameSlot) }, false},
	} {
		f := new(FailingKeys)
		tc.history(f)
		if got := f.Has(key); got != tc.want {
			t.Errorf("%s: Has is %v", name, got)
		}
	}
	var none *FailingKeys
	none.Remove(key)
	if none.Has(key) {
		t.Error("a nil FailingKeys has a key")
	}
}
