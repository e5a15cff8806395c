package gossip_test

import (
	"context"
	"os"
	"strings"
	"testing"

	"github.com/murmuration-go/murmuration/gossip"
)

// join is the code on the page about deployment.
func join(ctx context.Context) (*gossip.Cluster, error) {
	var c gossip.Config
	if err := c.FromEnvironment(); err != nil {
		return nil, err
	}
	return gossip.Join(ctx, c)
}

// TestDeploymentPage checks that the page shows the code above, which compiles.
func TestDeploymentPage(t *testing.T) {
	page, err := os.ReadFile("../docs/cluster.md")
	if err != nil {
		t.Fatal(err)
	}
	source, err := os.ReadFile("deployment_test.go")
	if err != nil {
		t.Fatal(err)
	}
	_, body, _ := strings.Cut(string(source), "(*gossip.Cluster, error) {\n")
	body, _, _ = strings.Cut(body, "\n}\n")
	if want := strings.ReplaceAll("\n"+body, "\n\t", "\n"); !strings.Contains(string(page), "```go"+want+"\n```") {
		t.Errorf("docs/cluster.md does not have this code:%s", want)
	}
	if _, err := join(t.Context()); err == nil {
		t.Error("it joined without a key")
	}
}
