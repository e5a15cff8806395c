package console_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/murmuration-go/murmuration/gossip/console"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// TestViewersThatStopReading fills all slots for large responses with stalled clients. Another
// client waits until they are dropped.
func TestViewersThatStopReading(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		h := console.Handler(nil, quiet)
		ask := func(w http.ResponseWriter) {
			h.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/api/v1/history", nil))
		}
		began := time.Now()
		for range 4 {
			go ask(&viewer{ResponseRecorder: httptest.NewRecorder(), stuck: true})
		}
		synctest.Wait()
		w := httptest.NewRecorder()
		ask(w)
		if took := time.Since(began); w.Code != http.StatusOK || took != 5*time.Second {
			t.Errorf("%d after %v", w.Code, took)
		}
	})
}

// TestTokensOfFiles uses tokens with the extra characters that files often add.
func TestTokensOfFiles(t *testing.T) {
	who := console.Bearer(map[string]string{"ada": "s3cret\n", "bob": "\ufeffother\r\n", "nobody": " \n", "eve": `"quoted"`})
	for token, want := range map[string]string{"s3cret": "ada", "other": "bob", "": "", "\n": "", "s3cre": "", "quoted": "eve", `"quoted"`: "eve"} {
		r := httptest.NewRequest(http.MethodPost, "/", strings.NewReader(""))
		r.Header.Set(bearer, "Bearer "+token)
		if got, err := who(r); got != want || (err == nil) != (want != "") {
			t.Errorf("%q is that of %q, want %q: %v", token, got, want, err)
		}
	}
}
