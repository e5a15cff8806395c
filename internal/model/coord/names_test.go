package coord

import (
	"strings"
	"testing"
)

func TestCheckName(t *testing.T) {
	for _, tc := range []struct {
		name, fault string
	}{
		{"payments", ""},
		{"zahlungen-ü", ""},
		{strings.Repeat("x", MaxName), ""},
		{"", "empty"},
		{strings.Repeat("x", MaxName+1), "65 bytes"},
		{"a\xff", "UTF-8"},
	} {
		err := CheckName(tc.name)
		if (err == nil) != (tc.fault == "") || err != nil && !strings.Contains(err.Error(), tc.fault) {
			t.Errorf("CheckName(%q) is %v, want a mention of %q", tc.name, err, tc.fault)
		}
	}
}
