// Command backend stands in for the service that the replicas of docs/tutorial.md call. It responds
// to every request with 200.
//
//	backend 127.0.0.1:8701
package main

import (
	"fmt"
	"log"
	"net/http"
	"os"
	"time"
)

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: backend HOST:PORT")
	}
	respond := func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") }
	server := &http.Server{Addr: os.Args[1], Handler: http.HandlerFunc(respond), ReadHeaderTimeout: 5 * time.Second}
	log.Fatal(server.ListenAndServe())
}
