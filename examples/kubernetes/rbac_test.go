package kubernetes

import (
	"bytes"
	"os"
	"reflect"
	"slices"
	"testing"

	core "k8s.io/api/core/v1"
	rbac "k8s.io/api/rbac/v1"
	"sigs.k8s.io/yaml"
)

// TestDiscoveryRole checks that the manifest in examples/discovery is valid, and that it lets its
// service account list EndpointSlices and do nothing else.
func TestDiscoveryRole(t *testing.T) {
	manifest, err := os.ReadFile("../discovery/kubernetes-rbac.yaml")
	if err != nil {
		t.Fatal(err)
	}
	var (
		account core.ServiceAccount
		role    rbac.Role
		binding rbac.RoleBinding
	)
	objects, docs := []any{&account, &role, &binding}, bytes.Split(manifest, []byte("\n---\n"))
	if len(docs) != len(objects) {
		t.Fatalf("the manifest has %d documents, want %d", len(docs), len(objects))
	}
	for i, doc := range docs {
		if err := yaml.UnmarshalStrict(doc, objects[i]); err != nil {
			t.Fatal(err)
		}
	}
	rules := []rbac.PolicyRule{{APIGroups: []string{"discovery.k8s.io"}, Resources: []string{"endpointslices"}, Verbs: []string{"list"}}}
	if !reflect.DeepEqual(role.Rules, rules) {
		t.Errorf("the rules are %v, want %v", role.Rules, rules)
	}
	if want := (rbac.RoleRef{APIGroup: rbac.GroupName, Kind: role.Kind, Name: role.Name}); binding.RoleRef != want || binding.Namespace != role.Namespace {
		t.Errorf("the binding refers to %v in %s, want %v in %s", binding.RoleRef, binding.Namespace, want, role.Namespace)
	}
	if want := []rbac.Subject{{Kind: account.Kind, Name: account.Name, Namespace: account.Namespace}}; !slices.Equal(binding.Subjects, want) {
		t.Errorf("the subjects are %v, want %v", binding.Subjects, want)
	}
}
