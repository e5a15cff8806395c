package overhttp

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

type function func(*http.Request) (*http.Response, error)

func (f function) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func TestChosen(t *testing.T) {
	base := new(http.Transport)
	if got := Chosen(base); got != base {
		t.Errorf("without a choice: got a %T", got)
	}
	t.Setenv("SEND_BY", "group")
	if one, other := Chosen(base), Chosen(base); one == base || one != other {
		t.Errorf("got %v and %v", one, other)
	}
	var first, second http.RoundTripper = function(base.RoundTrip), function(new(http.Transport).RoundTrip)
	one := Chosen(first)
	if Chosen(first) != one {
		t.Error("a function has got a second transport")
	}
	if Chosen(second) == one {
		t.Error("two functions share a transport")
	}
}

// A redirect to another server stays with the first server's group, as in a client with one
// Transport.
func TestRedirected(t *testing.T) {
	second := httptest.NewServer(http.NotFoundHandler())
	defer second.Close()
	first := httptest.NewServer(http.RedirectHandler(second.URL, http.StatusFound))
	defer first.Close()
	s := &servers{base: http.DefaultTransport}
	resp, err := (&http.Client{Transport: s}).Get(first.URL)
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	if _, ok := s.over.Load(second.URL); ok || resp.StatusCode != http.StatusNotFound {
		t.Errorf("got %s, and the second server has a group of its own: %v", resp.Status, ok)
	}
}
