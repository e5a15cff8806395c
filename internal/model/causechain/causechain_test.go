package causechain

import (
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/murmuration-go/murmuration/internal/testutil/property"
)

func TestEncode(t *testing.T) {
	long := strings.Repeat("ü", 32) // 192 bytes when encoded
	for _, tc := range []struct {
		calls    []Cause
		word     string
		sentence string
	}{
		{nil, "", ""},
		{[]Cause{{"payments", ""}}, "payments", "its call to payments failed"},
		{[]Cause{{"payments", Own}}, "payments", "its call to payments failed"},
		{[]Cause{{"payments", "ledger"}}, "payments ledger", "its call to payments failed, and that of payments to ledger failed"},
		{[]Cause{{"payments", "a b c"}}, "payments a b c", "its call to payments failed, and that of payments to a failed, and that of a to b failed, and that of b to c failed"},
		{[]Cause{{"payments", "a b c d"}}, "payments a b c", "its call to payments failed, and that of payments to a failed, and that of a to b failed, and that of b to c failed"},
		{[]Cause{{"payments", "ledger, fx"}}, "payments ledger, payments fx", "its call to payments failed, and that of payments to ledger failed, and its call to payments failed, and that of payments to fx failed"},
		{[]Cause{{"stock", ""}, {"payments", ""}, {"mail", ""}}, "stock, payments", "its call to stock failed, and its call to payments failed"},
		{[]Cause{{"a, b *c", ""}}, "a%2C+b+%2Ac", "its call to a, b *c failed"},
		{[]Cause{{"*", ""}}, "%2A", "its call to * failed"},
		{[]Cause{{"bad\nname", ""}, {"payments", ""}}, "payments", "its call to payments failed"},
		{[]Cause{{long, "ledger+book"}, {"payments", ""}}, strings.Repeat("%C3%BC", 32), "its call to " + long + " failed"},
		{[]Cause{{long + long, ""}}, "", ""},
	} {
		word := Encode(tc.calls)
		if word != tc.word || Sentence(word) != tc.sentence {
			t.Errorf("%q: %q (%s)", tc.calls, word, Sentence(word))
		}
	}
}

func TestReadAcceptsOnlyEncodedValues(t *testing.T) {
	for _, values := range [][]string{
		nil, {""}, {"a, b, c"}, {"a", "b,c"}, {"a b c d e"}, {"a  b"}, {"*, a"}, {"* a"}, {"a *"}, {"a\nb"}, {"a%0Ab"}, {"%1B[2J"},
		{"%E2%80%AEa"}, {"%zz"}, {"%2c"}, {"ü"}, {"<b>"}, {"%FF"}, {strings.Repeat("a", maxBytes+1)},
	} {
		if word := Read(values); word != "" {
			t.Errorf("%q is read as %q", values, word)
		}
	}
	if Read([]string{Own}) != Own || Services(Own) != nil || Sentence(Own) != "" {
		t.Error("* means something else")
	}
}

func TestReadAcceptsWhatAProxyHasJoinedOrSplit(t *testing.T) {
	for _, values := range [][]string{{"a b, c"}, {"a b,c"}, {"a b", "c"}, {" a b ,\tc, "}} {
		if word := Read(values); word != "a b, c" {
			t.Errorf("%q is read as %q", values, word)
		}
	}
}

// TestEachHopExtendsTheChain checks that the next hop can parse any value that a server sends, and
// that the direct dependency comes first.
func TestEachHopExtendsTheChain(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		word := ""
		for range rapid.IntRange(1, 8).Draw(t, "tiers") {
			calls := []Cause{{rapid.StringN(1, 64, 64).Draw(t, "service"), word}}
			if rapid.Bool().Draw(t, "two") {
				calls = append(calls, Cause{rapid.StringN(1, 64, 64).Draw(t, "other"), ""})
			}
			word = Encode(calls)
			if word != "" && Read([]string{word}) != word {
				t.Fatalf("%q says %q, which nobody reads", calls, word)
			}
			if isName(calls[0].Service) && Services(word)[0] != calls[0].Service {
				t.Fatalf("%q says %q", calls, word)
			}
		}
	})
}

func FuzzRead(f *testing.F) {
	for _, s := range []string{"*", "payments ledger, stock", "a%2Cb", "%0A", ""} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		word := Read([]string{s})
		if word == "" {
			return
		}
		if Read([]string{word}) != word || strings.ContainsAny(Sentence(word), "\x00\x1b\r\n") {
			t.Errorf("%q is read as %q: %s", s, word, Sentence(word))
		}
	})
}
