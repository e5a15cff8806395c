package publicname

import "testing"

func TestNamesInAGroup(t *testing.T) {
	const key = "9aa3d95b3bc440fa88ea12ea"
	for what, want := range map[string]map[string]names{
		"plain addresses": {
			"https://a.test/v1": {"https://a.test/v1", "a.test"},
			"https://a.test/v2": {"https://a.test/v2", "a.test"},
			"dns:///b.test:443": {"dns:///b.test:443", "b.test:443"},
		},
		"one database": {"postgres://a.test/shop?password=a": {"postgres://a.test/shop?password=xxxxx", "shop"}},
		"two servers with one label": {
			"postgres://a.test/shop": {"postgres://a.test/shop", "a.test"},
			"postgres://b.test/shop": {"postgres://b.test/shop", "b.test"},
			"postgres://c.test/logs": {"postgres://c.test/logs", "logs"},
		},
		"two passwords": {
			"app:new@tcp(db)/shop": {"app:xxxxx1@tcp(db)/shop", "app:xxxxx1@tcp(db)/shop"},
			"app:old@tcp(db)/shop": {"app:xxxxx2@tcp(db)/shop", "app:xxxxx2@tcp(db)/shop"},
		},
		// Members of all releases must agree on the fingerprint.
		"a key": {"wss://a.test/" + key: {"wss://a.test/xxxxx-062e55", "a.test"}},
	} {
		var list []Endpoint
		for name := range want {
			list = append(list, Endpoint{Name: name, URL: name})
		}
		var d Declaration
		d.Set("shop", list)
		for name, n := range want {
			for _, asked := range []string{name, n.public} {
				if got := (names{Of("shop", asked), Label("shop", asked)}); got != n {
					t.Errorf("%s: %s has the names %q, want %q", what, asked, got, n)
				}
			}
		}
		d.Set("shop", nil)
	}
}

func TestChosenNameStaysWhileAnyGroupHasIt(t *testing.T) {
	const name = "eu:primary@dc1"
	var first, second Declaration
	first.Set("shop", []Endpoint{{Name: name}})
	second.Set("shop", []Endpoint{{Name: name}})
	first.Set("shop", nil)
	if got := Of("shop", name); got != name {
		t.Errorf("the name became %q", got)
	}
	second.Set("shop", nil)
	for left := range exceptions.Range {
		t.Errorf("closed groups have left %v", left)
	}
}

func TestLabelDoesNotAllocate(t *testing.T) {
	for _, name := range []string{"eu", "https://a.test/v1", "app:pw@tcp(db)/shop"} {
		if n := testing.AllocsPerRun(100, func() { Label("shop", name) }); n > 0 {
			t.Errorf("%s: %v allocations", name, n)
		}
	}
}
