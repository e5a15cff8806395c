// Package discovery has resolvers to copy, for endpoints that are not in DNS.
//
//	failover.Config{
//		Endpoints: []failover.Endpoint{{URL: "http://payments.shop"}}, // used while no pods are known
//		Discover:  fromKubernetes(client, "https://kubernetes.default.svc", "shop", "payments", "http"),
//		Logger:    slog.Default(), // gets a warning if lookups keep failing
//	}
//
// All of them are authoritative: an endpoint that they no longer list gets no new calls.
package discovery

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strconv"

	"github.com/murmuration-go/murmuration/failover"
)

// fromKubernetes finds the ready pods of a Service by its EndpointSlices, which unlike DNS have the
// zone of each pod. api is the URL of the API server, and port is the name of the Service's port.
//
// The pod's service account needs the Role in kubernetes-rbac.yaml. client must trust
// /var/run/secrets/kubernetes.io/serviceaccount/ca.crt and send the token from the same directory.
// It must read the token again for each request, because the token is rotated every hour.
func fromKubernetes(client *http.Client, api, namespace, service, port string) failover.Resolver {
	return failover.Authoritative(failover.ResolverFunc(func(ctx context.Context) (list []failover.Endpoint, err error) {
		var slices struct {
			Items []struct {
				AddressType string
				Endpoints   []struct {
					Addresses  []string
					Zone       string
					Conditions struct{ Ready *bool }
				}
				Ports []struct {
					Name string
					Port int
				}
			}
		}
		query := url.Values{"labelSelector": {"kubernetes.io/service-name=" + service}, "resourceVersion": {"0"}}
		err = getJSON(ctx, client, api+"/apis/discovery.k8s.io/v1/namespaces/"+namespace+"/endpointslices?"+query.Encode(), &slices)
		if err != nil {
			return nil, err
		}
		family := "IPv6" // unless there are IPv4 addresses; dual-stack pods are listed twice
		for _, slice := range slices.Items {
			if slice.AddressType == "IPv4" && len(slice.Endpoints) > 0 {
				family = "IPv4"
			}
		}
		ports := map[string]bool{}
		for _, slice := range slices.Items {
			for _, p := range slice.Ports {
				ports[p.Name] = true
				for _, e := range slice.Endpoints {
					if slice.AddressType != family || p.Name != port || len(e.Addresses) == 0 || e.Conditions.Ready != nil && !*e.Conditions.Ready {
						continue
					}
					at := net.JoinHostPort(e.Addresses[0], strconv.Itoa(p.Port))
					list = append(list, failover.Endpoint{Name: at, URL: "http://" + at, Host: service + "." + namespace, Zone: e.Zone})
				}
			}
		}
		if len(ports) > 0 && !ports[port] { // an empty list would claim that the Service has no ready pods
			return nil, fmt.Errorf("service %s/%s has no port named %q", namespace, service, port)
		}
		return list, nil
	}))
}

func getJSON(ctx context.Context, client *http.Client, url string, into any) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	resp, err := client.Do(req)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s from %s", resp.Status, url) // the status comes first, because long errors are truncated
	}
	return json.NewDecoder(resp.Body).Decode(into)
}
