package quota_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/murmuration-go/murmuration/retry/quota"
)

func ExampleLimiter_Wait() {
	limiter, err := quota.New("mail/messages", quota.Config{
		Cluster: nil, // from gossip.Join; without one this process has the whole limit
		Limit:   quota.Limit{Count: 100, Per: time.Second},
	})
	if err != nil {
		log.Fatal(err)
	}
	if err := limiter.Wait(context.Background()); err != nil {
		log.Print(err) // the wait would have been too long
		return
	}
	fmt.Println("sent")
	// Output: sent
}

func ExampleReservation_Settle() {
	tokens, err := quota.New("llm/tokens", quota.Config{Limit: quota.Limit{Count: 60_000, Per: time.Minute}})
	if err != nil {
		log.Fatal(err)
	}
	r := tokens.ReserveN(900) // the expected cost
	if err := r.Wait(context.Background()); err != nil {
		log.Fatal(err)
	}
	r.Settle(250) // the actual cost, from the response
	fmt.Println(tokens.Explain().Sums.Used)
	// Output: 250
}

func ExampleLimiter_Release() {
	reports, err := quota.New("reports", quota.Config{Limit: quota.Limit{Count: 1}}) // a concurrency limit
	if err != nil {
		log.Fatal(err)
	}
	if reports.Allow() {
		defer reports.Release()
		fmt.Println("one call is in flight; a second is admitted:", reports.Allow())
	}
	// Output: one call is in flight; a second is admitted: false
}

func ExampleNew() {
	limiter, err := quota.New("mail/messages", quota.Config{
		Limit: quota.Limit{Count: 2, Per: time.Minute, Burst: 2},
	})
	if err != nil {
		log.Fatal(err)
	}
	defer limiter.Close()
	fmt.Println(limiter.Allow(), limiter.Allow(), limiter.Allow())
	// Output: true true false
}

func ExampleBegin() {
	requests, err := quota.New("llm/requests", quota.Config{Limit: quota.Limit{Count: 500, Per: time.Minute}})
	if err != nil {
		log.Fatal(err)
	}
	tokens, err := quota.New("llm/tokens", quota.Config{Limit: quota.Limit{Count: 60_000, Per: time.Minute}})
	if err != nil {
		log.Fatal(err)
	}

	ctx, cost := tokens.Expect(context.Background(), 900)
	call, err := quota.Begin(ctx, requests, tokens) // acquires both quotas or neither
	if err != nil {
		log.Fatal(err)
	}
	// Send the request here, and pass its response to call.AnsweredHTTP.
	call.End()
	cost.Settle(250)

	fmt.Println(requests.Explain().Sums.Used, "request,", tokens.Explain().Sums.Used, "tokens")
	// Output: 1 request, 250 tokens
}
