package main

import (
	"errors"
	"net/http"
	"time"

	"github.com/anthropics/anthropic-sdk-go/v2"
	anthropicoption "github.com/anthropics/anthropic-sdk-go/v2/option"
	"github.com/openai/openai-go/v3"
	openaioption "github.com/openai/openai-go/v3/option"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/quota"
)

// A real model needs longer timeouts, above all if it thinks without sending events.
const (
	firstTokenTimeout = time.Second     // how long a provider may take to begin a response
	stallTimeout      = 5 * time.Second // how long it may take for each later event
)

// replica has the clients of one process.
type replica struct {
	providers *failover.Group
	tokens    map[string]*quota.Limiter // by the name of the provider
	openai    openai.Client
	anthropic anthropic.Client
}

// newReplica returns a replica that prefers OpenAI. It learns both token limits from response headers.
func newReplica(cluster *gossip.Cluster, client *http.Client, openaiURL, anthropicURL string) (*replica, error) {
	r := &replica{
		tokens: map[string]*quota.Limiter{},
		openai: openai.NewClient(openaioption.WithHTTPClient(client), openaioption.WithBaseURL(openaiURL), openaioption.WithAPIKey("key-1")),
		anthropic: anthropic.NewClient(anthropicoption.WithoutEnvironmentDefaults(), anthropicoption.WithHTTPClient(client),
			anthropicoption.WithBaseURL(anthropicURL), anthropicoption.WithAPIKey("key-2")),
	}
	var errs [3]error
	r.tokens["openai"], errs[0] = quota.New("openai/tokens", quota.Config{Cluster: cluster, Unit: "tokens"})
	r.tokens["anthropic"], errs[1] = quota.New("anthropic/tokens", quota.Config{Cluster: cluster, Unit: "tokens"})
	r.providers, errs[2] = failover.New("llm", failover.Config{
		Cluster:   cluster,
		Endpoints: []failover.Endpoint{{Name: "openai"}, {Name: "anthropic", Priority: 1}},
		QuotasOf:  func(e failover.Endpoint) []*quota.Limiter { return []*quota.Limiter{r.tokens[e.Name]} },
		Retry:     retry.Policy{AttemptTimeout: firstTokenTimeout},
	})
	return r, errors.Join(errs[:]...)
}
