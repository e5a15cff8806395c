package failover_test

import (
	"strings"
	"testing"

	"github.com/murmuration-go/murmuration/failover"
)

func TestErrorHidesPasswordWithAtSign(t *testing.T) {
	for _, user := range []string{"me:secret@secret", "me:@secret@secret", "me@corp:secret", "me:secret@secret/secret"} {
		_, err := failover.New("svc", failover.Config{Endpoints: []failover.Endpoint{{Name: "a", URL: "http://" + user + "@a.test/ "}}})
		if err == nil || strings.Contains(err.Error(), "secret") || !strings.Contains(err.Error(), ":xxxxx@a.test") {
			t.Errorf("%s: got %v, want an error with the redacted URL", user, err)
		}
	}
}

func TestURLWithAtSignNeedsNoName(t *testing.T) {
	for _, url := range []string{"http://me@a.test:80/@scope", "http://a.test/@scope/b:c@d", "http://me:xxxxx@a.test"} {
		g, err := failover.New("svc", failover.Config{Endpoints: []failover.Endpoint{{URL: url}}})
		if err != nil {
			t.Fatal(err)
		}
		g.Close()
	}
}
