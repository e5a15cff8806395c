package failoverhttp_test

import (
	"context"
	"io"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
)

// slowUpload is a body that takes a second for each of its bytes.
type slowUpload struct{ left int }

func (u *slowUpload) Read(p []byte) (int, error) {
	if u.left == 0 {
		return 0, io.EOF
	}
	time.Sleep(time.Second)
	u.left--
	return copy(p, "x"), nil
}

// TestLongUploadsOutlastARestart has a server refuse connections for 3 s. Uploads take 20 s, and the
// breaker must not wait for the end of the first one.
func TestLongUploadsOutlastARestart(t *testing.T) {
	nettest.SkipUnderRace(t)
	inBubble(t, "defaults", func(t *testing.T) {
		base := pipeServer(t, statuses(http.StatusOK))
		base.DisableKeepAlives = true
		dial, began := base.DialContext, time.Now()
		base.DialContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
			if at := time.Since(began); at >= 30*time.Second && at < 33*time.Second {
				return nil, grouptest.ErrClosedPort
			}
			return dial(ctx, network, addr)
		}
		g := grouptest.New(t, failover.Config{Endpoints: []failover.Endpoint{{Name: "a", URL: "http://a"}}})
		failed := postMany(failoverhttp.NewTransport(g, base), 600, 100*time.Millisecond, time.Minute, func(int) io.Reader { return &slowUpload{20} })
		if failed > 0 {
			t.Errorf("%d of 600 uploads failed", failed)
		}
	})
}
