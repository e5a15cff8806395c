package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"math/rand/v2"
	"net/http"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"golang.org/x/time/rate"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/retry/quota"
	"github.com/murmuration-go/murmuration/retry/quota/quotahttp"
)

func main() {
	go provide("127.0.0.1:7981") // Only the first replica gets the port.

	cluster, err := gossip.Join(context.Background(), gossip.Config{
		Cluster: "llm", Bind: "127.0.0.1:0", Seeds: os.Args[1:], // address of another replica
	})
	if err != nil {
		log.Fatal(err)
	}
	tokens, err := quota.New("llm/tokens", quota.Config{Cluster: cluster, Unit: "tokens"})
	if err != nil {
		log.Fatal(err)
	}
	client := &http.Client{Transport: quotahttp.NewTransport(nil, func(*http.Request) []*quota.Limiter {
		return []*quota.Limiter{tokens}
	})}
	for range 20 {
		go func() {
			for {
				ask(client, tokens)
			}
		}()
	}

	defer cluster.Close()
	defer cluster.Leave(context.Background()) // or the others take the shutdown for a crash
	running, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	for range time.Tick(time.Second) {
		if running.Err() != nil {
			return
		}
		log.Printf("replica at %s: %v", cluster.Addr(), tokens.Explain())
	}
}

// ask sends a prompt. Its cost is known only from the response.
func ask(client *http.Client, tokens *quota.Limiter) {
	ctx, cost := tokens.Expect(context.Background(), 600)
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://127.0.0.1:7981/v1/chat/completions", http.NoBody)
	if err != nil {
		log.Fatal(err)
	}
	resp, err := client.Do(req)
	if err != nil {
		log.Print(err)
		return
	}
	defer resp.Body.Close()
	var completion struct {
		Usage struct {
			Total int `json:"total_tokens"`
		}
	}
	if json.NewDecoder(resp.Body).Decode(&completion) == nil {
		cost.Settle(completion.Usage.Total)
	}
}

// provide simulates an API provider that allows the account 600,000 tokens per minute.
func provide(addr string) {
	account := rate.NewLimiter(10_000, 600_000)
	var mu sync.Mutex // a rate.Limiter exceeds its limit if timestamps reach it out of order
	http.ListenAndServe(addr, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		used := 200 + rand.IntN(800)
		mu.Lock()
		ok := account.AllowN(time.Now(), used)
		left := account.Tokens()
		mu.Unlock()
		w.Header().Set("X-RateLimit-Limit-Tokens", "600000")
		w.Header().Set("X-RateLimit-Remaining-Tokens", fmt.Sprint(int(left)))
		w.Header().Set("X-RateLimit-Reset-Tokens", time.Duration((600_000-left)/10_000*float64(time.Second)).String())
		if !ok {
			w.WriteHeader(http.StatusTooManyRequests)
			return
		}
		time.Sleep(100 * time.Millisecond)
		fmt.Fprintf(w, `{"usage": {"total_tokens": %d}}`, used)
	}))
}
