// Command writer is a replica that writes to one of two databases. It uses only released API.
//
// Its arguments are its program's name, its seed, an operator's public key in hexadecimal, and a name
// and a URL for each database. It prints its address. Each line of its input then either has a signed
// override, or asks for a write and names the database that is down. It responds with one line.
package main

import (
	"bufio"
	"context"
	"crypto/ed25519"
	"encoding/hex"
	"fmt"
	"log"
	"log/slog"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
)

func main() {
	args := os.Args[1:]
	cluster := must(gossip.Join(context.Background(), gossip.Config{
		Cluster: "logins", Bind: "127.0.0.1:0", Program: args[0], Seeds: strings.Fields(args[1]),
		Operators: []ed25519.PublicKey{must(hex.DecodeString(args[2]))}, Logger: slog.New(slog.NewTextHandler(os.Stderr, nil)),
	}))
	group := must(failover.New("orders", failover.Config{
		Cluster: cluster, ActivePassive: &failover.ActivePassive{OneWay: true, CheckStandbysOnly: true, HealthCheck: check},
		Endpoints: []failover.Endpoint{{Name: args[3], URL: args[4]}, {Name: args[5], URL: args[6]}},
	}))
	fmt.Println(cluster.Addr())
	for in := bufio.NewScanner(os.Stdin); in.Scan(); {
		if signed, ok := strings.CutPrefix(in.Text(), "override "); ok {
			fmt.Println(must(cluster.PlaceOverride(must(hex.DecodeString(signed)))).ID)
		} else {
			stopped.Store(in.Text())
			fmt.Println(write(group, in.Text()))
		}
	}
}

// stopped holds the name of the database that is down.
var stopped atomic.Value

func check(_ context.Context, e failover.Endpoint) error {
	if stopped.Load() == database(e.Name) {
		return syscall.ECONNREFUSED
	}
	return nil
}

// write returns the database that has taken a write, and the deposed ones.
func write(group *failover.Group, down string) string {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	at, _ := failover.Value(ctx, group, func(_ context.Context, e failover.Endpoint) (string, error) {
		if database(e.Name) == down {
			return "", &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
		}
		return database(e.Name), nil
	})
	active, _ := group.Active()
	for _, name := range active.Deposed {
		at += ", deposed " + database(name)
	}
	return at
}

func database(name string) string { return name[strings.Index(name, "db-"):][:len("db-a")] }

func must[T any](v T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return v
}
