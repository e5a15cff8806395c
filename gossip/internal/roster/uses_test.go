package roster

import (
	"slices"
	"testing"
)

// TestUnrelatedPrograms checks that programs are related if they use the same service or serve each
// other, also transitively.
func TestUnrelatedPrograms(t *testing.T) {
	uses := func(services ...string) string {
		for i := range services {
			services[i] = "service " + services[i]
		}
		return UsesOf(services)
	}
	members := []Member{
		{Meta: Meta{Program: "gateway", Uses: uses("orders")}, Self: true},
		{Meta: Meta{Program: "orders", Uses: uses("payments")}},
		{Meta: Meta{Program: "payments", Uses: uses("bank")}},
		{Meta: Meta{Program: "reports", Uses: uses("bank", "archive")}},
		{Meta: Meta{Program: "new"}}, // has not announced its services yet
		{Meta: Meta{Program: "cinema", Uses: uses("films")}},
		{Meta: Meta{Program: "cinema", Uses: uses("films")}},
		{Meta: Meta{Program: "films", Uses: uses("disks")}},
	}
	if got, want := UnrelatedPrograms(members, "gateway", members[0].Uses), []string{"cinema", "films"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := UnrelatedPrograms(members, "gateway", ""); got != nil {
		t.Errorf("a program that uses nothing has nothing in common with %q", got)
	}
}
