package textutil

import (
	"strings"
	"testing"
)

func TestTrimSpace(t *testing.T) {
	for text, want := range map[string]string{"": "", "a b": "a b", "\ufeff a\r\n": "a", "\u00a0a\t\n\n": "a"} {
		if got := TrimSpace(text); got != want {
			t.Errorf("Space(%q) is %q, want %q", text, got, want)
		}
	}
}

func TestTrimVariable(t *testing.T) {
	for value, want := range map[string]string{
		"": "", "shop\r\n": "shop", `"shop"`: "shop", " 'a b ' ": "a b", `"`: `"`, `""`: "", `"a'`: `"a'`, `a "b"`: `a "b"`,
	} {
		if got := TrimVariable(value); got != want {
			t.Errorf("Variable(%q) is %q, want %q", value, got, want)
		}
	}
}

func TestSplitList(t *testing.T) {
	for list, want := range map[string]string{"": "", "a": "a", "a,b": "a|b", "a, b\r\n\tc,\n": "a|b|c"} {
		if got := strings.Join(SplitList(list), "|"); got != want {
			t.Errorf("List(%q) is %q, want %q", list, got, want)
		}
	}
}

// TestTrimKey uses keys of four bytes.
func TestTrimKey(t *testing.T) {
	for file, want := range map[string]string{
		"abcd": "abcd", "abcd\n": "abcd", "abcd\r\n": "abcd", "abc\r\n": "abc\r", "abc\n": "abc\n",
		"\ufeffabcd\n": "abcd", "\ufeffa": "\ufeffa", "abcd\n\n": "abcd\n\n", "": "",
	} {
		if got := string(TrimKey([]byte(file), func(key []byte) bool { return len(key) == 4 })); got != want {
			t.Errorf("Key(%q) is %q, want %q", file, got, want)
		}
	}
}
