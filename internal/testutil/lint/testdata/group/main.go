// Command group makes one call through a failover.Group without a cluster.
package main

import (
	"fmt"
	"net/http"
	"os"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
)

func main() {
	group, err := failover.New("service", failover.Config{Endpoints: []failover.Endpoint{{URL: os.Args[1]}}})
	if err != nil {
		fmt.Println(err)
		return
	}
	client := &http.Client{Transport: failoverhttp.NewTransport(group, nil)}
	resp, err := client.Get("http://service/")
	if err != nil {
		fmt.Println(err)
		return
	}
	defer resp.Body.Close()
	fmt.Println(resp.Status)
}
