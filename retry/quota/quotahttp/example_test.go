package quotahttp_test

import (
	"errors"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/retry/quota"
	"github.com/murmuration-go/murmuration/retry/quota/quotahttp"
)

func ExampleNewTransport() {
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer server.Close()

	read, err := quota.New("tickets/read", quota.Config{}) // learns its limit from response headers
	if err != nil {
		log.Fatal(err)
	}
	search, err := quota.New("tickets/search", quota.Config{
		Limit:   quota.Limit{Count: 1, Per: time.Minute},
		MaxWait: time.Second,
	})
	if err != nil {
		log.Fatal(err)
	}
	client := &http.Client{Transport: quotahttp.NewTransport(nil, func(r *http.Request) []*quota.Limiter {
		if strings.HasPrefix(r.URL.Path, "/search") { // the provider limits searches separately
			return []*quota.Limiter{search}
		}
		return []*quota.Limiter{read}
	})}

	for _, path := range []string{"/search", "/search", "/tickets/7"} {
		resp, err := client.Get(server.URL + path)
		if rejected, ok := errors.AsType[*quota.Error](err); ok {
			fmt.Println(path, "was rejected by", rejected.Quota)
			continue
		}
		if err != nil {
			log.Fatal(err)
		}
		_ = resp.Body.Close()
		fmt.Println(path, resp.Status)
	}
	// Output:
	// /search 200 OK
	// /search was rejected by tickets/search
	// /tickets/7 200 OK
}
