package discovery

import (
	"cmp"
	"context"
	"net"
	"net/http"
	"strconv"

	"github.com/murmuration-go/murmuration/failover"
)

// fromConsul finds the instances of a service that pass their checks. agent is the URL of the local
// agent.
func fromConsul(client *http.Client, agent, service string) failover.Resolver {
	return failover.Authoritative(failover.ResolverFunc(func(ctx context.Context) (list []failover.Endpoint, err error) {
		var instances []struct {
			Node    struct{ Address, Datacenter string }
			Service struct {
				Address string
				Port    int
			}
		}
		err = getJSON(ctx, client, agent+"/v1/health/service/"+service+"?passing=true", &instances)
		for _, i := range instances {
			at := net.JoinHostPort(cmp.Or(i.Service.Address, i.Node.Address), strconv.Itoa(i.Service.Port))
			list = append(list, failover.Endpoint{Name: at, URL: "http://" + at, Host: service, Zone: i.Node.Datacenter})
		}
		return list, err
	}))
}
