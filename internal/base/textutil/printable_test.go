package textutil

import "testing"

func TestPrintable(t *testing.T) {
	for text, want := range map[string]string{
		"":                          "",
		"payments / eu–1 über":      "payments / eu–1 über",
		"a\nb\x1b[31m\u202ec\xff":   "a\uFFFDb\uFFFD[31m\uFFFDc\uFFFD",
		"\u2066a\u2069\u200f\u061c": "\uFFFDa\uFFFD\uFFFD\uFFFD",
	} {
		if got := Printable(text); got != want {
			t.Errorf("%q becomes %q, want %q", text, got, want)
		}
	}
	if got := PrintableLine("a:\r\n\t* b\u2028c\x00"); got != "a: * b c\uFFFD" {
		t.Errorf("as one line %q", got)
	}
}
