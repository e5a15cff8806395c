// Package kubernetes has manifests for services whose replicas form a cluster, and tests that
// decode them with the API types of Kubernetes and the Prometheus operator. docs/cluster.md
// explains them. It is a separate module, so that users of the library do not depend on those
// types.
package kubernetes

import (
	"bytes"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	monitoring "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	apps "k8s.io/api/apps/v1"
	core "k8s.io/api/core/v1"
	networking "k8s.io/api/networking/v1"
	policies "k8s.io/api/policy/v1"
	"sigs.k8s.io/yaml"
)

// read decodes all manifests, and returns them by kind and name. An unknown or duplicate field is
// an error.
func read(t *testing.T) (objects map[string]any) {
	t.Helper()
	objects = map[string]any{
		"Service shop-gossip": &core.Service{}, "NetworkPolicy shop-gossip": &networking.NetworkPolicy{},
		"Deployment checkout": &apps.Deployment{}, "NetworkPolicy checkout": &networking.NetworkPolicy{},
		"PodDisruptionBudget checkout": &policies.PodDisruptionBudget{},
		"PodMonitor shop":              &monitoring.PodMonitor{}, "PrometheusRule shop-murmuration": &monitoring.PrometheusRule{},
	}
	files, err := filepath.Glob("*.yaml")
	if err != nil || len(files) == 0 {
		t.Fatalf("no manifests: %v", err)
	}
	var names []string
	for _, file := range files {
		if file == "kustomization.yaml" {
			continue
		}
		b, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, doc := range bytes.Split(b, []byte("\n---\n")) {
			var head struct {
				Kind     string
				Metadata struct{ Name string }
			}
			if err := yaml.Unmarshal(doc, &head); err != nil {
				t.Fatalf("%s: %v", file, err)
			}
			name := head.Kind + " " + head.Metadata.Name
			into := objects[name]
			if into == nil {
				t.Fatalf("%s: there is no type for %q", file, name)
			}
			if err := yaml.UnmarshalStrict(doc, into); err != nil {
				t.Errorf("%s, %s: %v", file, name, err)
			}
			names = append(names, name)
		}
	}
	if len(names) != len(objects) {
		t.Errorf("there are %q", names)
	}
	return objects
}

const ambient = 15008 // the port for inbound TCP between pods in Istio's ambient mode

// TestManifests checks that the manifests are valid and fit together.
func TestManifests(t *testing.T) {
	objects := read(t)
	deployment := objects["Deployment checkout"].(*apps.Deployment)
	pod := deployment.Spec.Template
	service := objects["Service shop-gossip"].(*core.Service)
	policy, ports := objects["NetworkPolicy shop-gossip"].(*networking.NetworkPolicy), objects["NetworkPolicy checkout"].(*networking.NetworkPolicy)
	one := map[string]string{"app": "checkout"}
	all := map[string]string{"gossip": "shop"} // the label that the pods of all services have
	for what, x := range map[string]struct{ selector, want map[string]string }{
		"the Deployment":                 {deployment.Spec.Selector.MatchLabels, one},
		"the service's NetworkPolicy":    {ports.Spec.PodSelector.MatchLabels, one},
		"the PodDisruptionBudget":        {objects["PodDisruptionBudget checkout"].(*policies.PodDisruptionBudget).Spec.Selector.MatchLabels, one},
		"how pods are spread":            {pod.Spec.TopologySpreadConstraints[0].LabelSelector.MatchLabels, one},
		"the Service":                    {service.Spec.Selector, all},
		"the NetworkPolicy":              {policy.Spec.PodSelector.MatchLabels, all},
		"what the NetworkPolicy lets in": {policy.Spec.Ingress[0].From[0].PodSelector.MatchLabels, all},
		"the PodMonitor":                 {objects["PodMonitor shop"].(*monitoring.PodMonitor).Spec.Selector.MatchLabels, all},
	} {
		if !maps.Equal(x.selector, x.want) {
			t.Errorf("%s selects %v, want %v", what, x.selector, x.want)
		}
		for k, v := range x.selector {
			if pod.Labels[k] != v {
				t.Errorf("%s selects %s=%s, which the pods do not have", what, k, v)
			}
		}
	}
	protocols := func(list []core.Protocol) string {
		slices.Sort(list)
		var all []string
		for _, p := range list {
			all = append(all, string(p))
		}
		return strings.Join(all, " ")
	}
	for _, p := range []*networking.NetworkPolicy{policy, ports} { // Each policy admits different peers.
		if !slices.ContainsFunc(p.Spec.Ingress[0].Ports, func(x networking.NetworkPolicyPort) bool {
			return x.Port.IntVal == ambient && *x.Protocol == core.ProtocolTCP
		}) {
			t.Errorf("NetworkPolicy %s cuts the pods off in Istio's ambient mode", p.Name)
		}
	}
	letIn := map[int32]bool{}
	for _, rule := range slices.Concat(policy.Spec.Ingress, ports.Spec.Ingress) {
		for _, p := range rule.Ports {
			letIn[p.Port.IntVal] = true
		}
	}
	var open, offered, allowed []core.Protocol
	for _, p := range pod.Spec.Containers[0].Ports {
		if p.ContainerPort == 7960 {
			open = append(open, p.Protocol)
		}
		if !letIn[p.ContainerPort] { // Applying the manifests would cut the service off.
			t.Errorf("the NetworkPolicies close port %d", p.ContainerPort)
		}
	}
	for _, p := range service.Spec.Ports {
		if p.Port == 7960 {
			offered = append(offered, p.Protocol)
		}
	}
	for _, p := range policy.Spec.Ingress[0].Ports {
		if p.Port.IntVal == 7960 {
			allowed = append(allowed, *p.Protocol)
		}
	}
	for what, list := range map[string][]core.Protocol{"the pod opens": open, "the Service offers": offered, "the NetworkPolicy allows": allowed} {
		if got := protocols(list); got != "TCP UDP" {
			t.Errorf("%s port 7960 for %q, want TCP UDP", what, got)
		}
	}
	seeds := pod.Spec.Containers[0].Env[0].Value
	if want := "dns+" + service.Name + ":7960"; seeds != want {
		t.Errorf("the seeds are %s, want %s", seeds, want)
	}
}

// TestRestricted checks that the pods meet the Pod Security Standard "restricted", and that the
// program can still read its key.
func TestRestricted(t *testing.T) {
	pod := read(t)["Deployment checkout"].(*apps.Deployment).Spec.Template.Spec
	all := pod.SecurityContext
	if all.RunAsNonRoot == nil || !*all.RunAsNonRoot || all.RunAsUser == nil || *all.RunAsUser == 0 || all.SeccompProfile == nil || all.SeccompProfile.Type != core.SeccompProfileTypeRuntimeDefault {
		t.Errorf("the pod has %+v", all)
	}
	if all.FSGroup == nil {
		t.Error("only root can read the key")
	}
	for _, c := range pod.Containers {
		s := c.SecurityContext
		if s == nil || s.AllowPrivilegeEscalation == nil || *s.AllowPrivilegeEscalation || s.Capabilities == nil || !slices.Equal(s.Capabilities.Drop, []core.Capability{"ALL"}) || len(s.Capabilities.Add) > 0 {
			t.Errorf("%s has %+v", c.Name, s)
		}
	}
	for _, v := range pod.Volumes {
		if v.Secret == nil {
			t.Errorf("%s is no Secret", v.Name)
		}
	}
}

// units matches what Prometheus adds to the name of a metric.
var units = regexp.MustCompile(`(_ratio|_seconds|_seconds_count|_total)$`)

// TestAlertsAreExplained checks that the documentation has a row for each alert, and that the
// alerts use only metrics that exist.
func TestAlertsAreExplained(t *testing.T) {
	page, err := os.ReadFile("../../docs/observability.md")
	if err != nil {
		t.Fatal(err)
	}
	names, err := os.ReadFile("../../docs/reference.md") // internal/testutil/lint checks that it has the names of package otel, and no others
	if err != nil {
		t.Fatal(err)
	}
	known := strings.ReplaceAll(string(names), ".", "_")
	for _, g := range read(t)["PrometheusRule shop-murmuration"].(*monitoring.PrometheusRule).Spec.Groups {
		for _, r := range g.Rules {
			if r.Alert != "" && !strings.Contains(string(page), "`"+r.Alert+"`") {
				t.Errorf("the page does not explain %s", r.Alert)
			}
			for _, metric := range regexp.MustCompile(`murmuration_\w+`).FindAllString(r.Expr.String(), -1) {
				name := units.ReplaceAllString(metric, "")
				if !strings.Contains(known, "`"+name+"`") {
					t.Errorf("%s%s: there is no metric %s", r.Record, r.Alert, metric)
				}
			}
		}
	}
}
