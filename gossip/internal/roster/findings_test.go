package roster

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/textutil"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/model/culprit"
)

var noon = time.Unix(1_800_000_000, 0)

var someFindings = []culprit.Finding{
	{Service: "payments", Culprit: inspect.Culprit{Kind: inspect.CulpritDependency, Chain: []string{"ledger", "db"}}, Cause: inspect.CauseUnresponsive, Since: noon, Affected: true},
	{Service: "search", Culprit: inspect.Culprit{Kind: inspect.CulpritEndpoint, Endpoint: "10.0.0.1:80"}, Cause: inspect.CauseFailing, Since: noon, Admitted: true},
	{Service: "ads", Culprit: inspect.Culprit{Kind: inspect.CulpritService}, Cause: inspect.CauseThrottling, Since: noon, Affected: true, Tolerated: true},
}

func longestFindings() string {
	f := culprit.Finding{Service: strings.Repeat("s", 50), Culprit: inspect.Culprit{Kind: inspect.CulpritService}, Since: noon}
	return EncodeFindings(slices.Repeat([]culprit.Finding{f}, 2*maxFindings))
}

func TestFindingsComeBack(t *testing.T) {
	if got := DecodeFindings(EncodeFindings(someFindings)); !reflect.DeepEqual(got, someFindings) {
		t.Errorf("got %+v", got)
	}
}

func TestQuotaComesBack(t *testing.T) {
	want := []culprit.Finding{{Service: "bank", Culprit: inspect.Culprit{Kind: inspect.CulpritQuota}, Quota: "plan", Since: noon, Affected: true}}
	if got := DecodeFindings(EncodeFindings(want)); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v", got)
	}
}

func TestFindingsWithoutACulpritComeBack(t *testing.T) {
	want := []culprit.Finding{
		{Service: "ledger", Culprit: inspect.Culprit{Kind: culprit.Reaches}, Since: noon, Reached: []string{"eu", "us"}},
		{Service: "search", Culprit: inspect.Culprit{Kind: culprit.Ended}, Since: noon, Recovery: 3 * time.Second},
		{Service: "stock", Culprit: inspect.Culprit{Kind: culprit.Ended, Endpoint: "eu"}, Since: noon, Unseen: true, Healed: true},
	}
	if got := DecodeFindings(EncodeFindings(want)); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v", got)
	}
}

func TestFindingsAreBounded(t *testing.T) {
	if n := len(DecodeFindings(longestFindings())); n != maxFindings {
		t.Errorf("%d findings, want %d", n, maxFindings)
	}
	long := someFindings[0]
	long.Culprit.Chain = []string{"ledger", strings.Repeat("x", coord.MaxName+1), "db"}
	if got := DecodeFindings(EncodeFindings([]culprit.Finding{long})); len(got) != 1 || !slices.Equal(got[0].Culprit.Chain, []string{"ledger"}) {
		t.Errorf("a chain with too long a name came back as %+v", got)
	}
	m := Meta{
		Zone: strings.Repeat("z", MaxZone), Program: strings.Repeat("p", MaxProgram), Version: strings.Repeat("v", maxVersion),
		Uses: strings.Repeat("u", maxMarks*markSize), Below: strings.Repeat("b", maxBelow), Findings: longestFindings(),
	}
	if n := len(DecodeFindings(decodeMeta(m.Encode()).Findings)); n != 2 {
		t.Errorf("%d findings beside long metadata, want the first two", n)
	}
}

// A later release may add kinds and causes.
func TestUnknownFindingsAreSkipped(t *testing.T) {
	b := []byte(EncodeFindings(someFindings))
	b[1] = 200             // the kind of the first
	b[int(b[0])+1+2] = 200 // the cause of the second
	got := DecodeFindings(string(b))
	if len(got) != 2 || got[0].Service != "search" || got[0].Cause != "" {
		t.Errorf("got %+v", got)
	}
}

func FuzzFindings(f *testing.F) {
	f.Add(EncodeFindings(someFindings))
	f.Add(longestFindings())
	f.Add("\x0b\x01\x01\x01\xff\xff\xff\xff\xff\x02a\n")
	f.Add("\x0b\x01\x01\x01\x00\x00\x00\x00\x00\x02a\x1b")
	f.Fuzz(func(t *testing.T, encoded string) {
		var reports []culprit.Report
		for _, found := range DecodeFindings(encoded) {
			for _, name := range found.Path() {
				if name == "" || name != textutil.Printable(name) {
					t.Errorf("the name %q", name)
				}
			}
			if found.Culprit.Kind == culprit.Reaches {
				continue
			}
			reports = append(reports, culprit.Report{Member: "m", Program: "p", Finding: found})
		}
		roots := culprit.Roots(reports)
		if len(reports) > 0 && len(roots) == 0 {
			t.Errorf("%+v have no root cause", reports)
		}
		if _, err := json.Marshal(roots); err != nil {
			t.Error(err)
		}
	})
}
