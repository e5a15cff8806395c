package failoverhttp

import (
	"io"
	"math"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

func TestDiscardWithLargestDrainBytes(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		rest := strings.NewReader("body")
		body := &responseBody{inner: io.NopCloser(rest)}
		held := heldResponse{resp: &http.Response{ProtoMajor: 1, Body: body}, body: body}
		held.discard(&Transport{DrainBytes: math.MaxInt64}, false)
		synctest.Wait()
		if rest.Len() != 0 {
			t.Errorf("%d bytes were not drained", rest.Len())
		}
	})
}
