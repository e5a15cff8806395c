package console_test

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"log/slog"
	"net/http"
	"net/http/httptest"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/gossip/console"
)

// Mount the console on a listener that only your own people can reach.
func ExampleHandler() {
	c, err := gossip.Join(context.Background(), gossip.Config{
		Cluster: "shop",
		Bind:    "127.0.0.1:0",
		Zone:    "eu",
		Logger:  slog.New(slog.DiscardHandler),
	})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	defer c.Leave(context.Background()) // runs before Close, and takes at most 5 s

	mux := http.NewServeMux()
	mux.Handle("/debug/murmuration/", console.Handler(c, console.Options{}))
	internal := httptest.NewServer(mux) // stands in for your internal listener
	defer internal.Close()

	// A browser shows the page at /debug/murmuration/. Programs read the same data as JSON.
	resp, err := http.Get(internal.URL + "/debug/murmuration/api/v1/members")
	if err != nil {
		log.Fatal(err)
	}
	defer resp.Body.Close()
	var members []gossip.Member
	if err := json.NewDecoder(resp.Body).Decode(&members); err != nil {
		log.Fatal(err)
	}
	fmt.Println(len(members), "member, in zone", members[0].Zone)
	// Output: 1 member, in zone eu
}
