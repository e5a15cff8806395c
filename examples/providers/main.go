// Command providers streams completions from two local stand-ins for API providers, while the primary
// has one fault after another. README.md explains the client.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"sync"
	"time"

	"github.com/openai/openai-go/v3"

	"github.com/murmuration-go/murmuration/failover"
)

const calls = 60 // for each fault

func main() {
	for _, f := range faults {
		served, err := run(f)
		if err != nil {
			log.Fatalf("%s: %v", f.name, err)
		}
		fmt.Printf("%-18s primary %2d, standby %2d of %d calls\n", f.name, served["primary"], served["standby"], calls)
	}
}

// run makes calls during a fault of the primary, and returns how many each provider has served.
func run(f fault) (served map[string]int, err error) {
	primary := standIn("/v1/chat/completions", "key-1", f.respond)
	defer primary.Close()
	standby := standIn("/openai/deployments/chat/chat/completions?api-version=2", "key-2", stream("standby"))
	defer standby.Close()
	providers, err := failover.New("llm", failover.Config{Endpoints: []failover.Endpoint{
		{Name: "primary", URL: primary.URL + "/v1"},
		{Name: "standby", URL: standby.URL + "/openai/deployments/chat?api-version=2", Priority: 1},
	}})
	if err != nil {
		return nil, err
	}
	defer func() { _ = providers.Close() }()
	client := newClient(providers, map[string]string{primary.Listener.Addr().String(): "key-1", standby.Listener.Addr().String(): "key-2"})

	texts, errs := make([]string, calls), make([]error, calls)
	var all sync.WaitGroup
	for i := range calls {
		all.Go(func() { texts[i], errs[i] = complete(&client) })
		time.Sleep(40 * time.Millisecond)
	}
	all.Wait()
	served = map[string]int{}
	for _, text := range texts {
		served[text]++
	}
	return served, errors.Join(errs...)
}

func complete(client *openai.Client) (text string, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	events := client.Chat.Completions.NewStreaming(ctx, openai.ChatCompletionNewParams{
		Model: "chat", Messages: []openai.ChatCompletionMessageParamUnion{openai.UserMessage("Who are you?")},
	})
	for events.Next() {
		text += events.Current().Choices[0].Delta.Content
	}
	return text, errors.Join(events.Err(), events.Close())
}
