package downloads

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover/failoverhttp"
)

func TestResume(t *testing.T) {
	type turns = []http.HandlerFunc
	good, changed := file(1, `"1"`), file(2, `"2"`)
	broken := cut(good, cutAt, 0)
	down := status(503)
	old, cutOld := dated(1, "", lastYear), cut(dated(1, "", lastYear), cutAt, 0)
	unquoted := dated(1, "0x1", lastYear)
	for name, c := range map[string]struct {
		primary turns
		standby http.HandlerFunc
		reason  string
	}{
		"repeated cuts":                 {primary: turns{broken}},
		"a cut before the first byte":   {primary: turns{cut(good, 0, 0), good}},
		"a cut in the overlap":          {primary: turns{broken, cut(good, 10, 0), good}},
		"a restart":                     {primary: turns{broken, down, down, down, good}},
		"a stall":                       {primary: turns{cut(good, cutAt, time.Minute), good}},
		"a redirect":                    {primary: turns{redirect("/v2"), broken}},
		"a redirect to another host":    {primary: turns{redirect("http://cdn.test/"), broken}},
		"a failover":                    {primary: turns{cut(good, 10, 0)}, standby: good},
		"a standby with another file":   {primary: turns{broken}, standby: changed},
		"a changed file":                {primary: turns{broken, changed}, reason: "ETag has changed"},
		"a reused ETag":                 {primary: turns{broken, file(2, `"1"`)}, reason: "content differs"},
		"an ignored Range":              {primary: turns{broken, withHeader(good, "Range", "")}},
		"a range that begins earlier":   {primary: turns{broken, shifted(good, -5000, size)}},
		"a range with no overlap":       {primary: turns{broken, shifted(good, 1024, size)}},
		"ranges that end sooner":        {primary: turns{broken, shifted(good, 0, 4000)}},
		"a range that ends too soon":    {primary: turns{broken, shifted(good, 0, 1024)}, reason: "another range"},
		"a short range, and no more":    {primary: turns{broken, shifted(good, 0, 4000), hangUp}, reason: "unexpected EOF"},
		"an old date":                   {primary: turns{cutOld}},
		"an ETag without quotes":        {primary: turns{cut(unquoted, cutAt, 0)}},
		"a changed ETag without quotes": {primary: turns{cut(unquoted, cutAt, 0), dated(1, "0x2", lastYear)}, reason: "ETag has changed"},
		"a changed date":                {primary: turns{cutOld, withHeader(dated(1, "", lastYear.Add(time.Second)), "If-Range", "")}, reason: "Last-Modified has changed"},
		"a date of this second":         {primary: turns{cut(dated(1, "", lastYear.AddDate(1, 0, 0)), cutAt, 0), old}, reason: "no Last-Modified"},
		"a weak ETag with an old date":  {primary: turns{cut(dated(1, `W/"1"`, lastYear), cutAt, 0)}, reason: "no strong ETag"},
		"a frozen server":               {primary: turns{broken, hang}, reason: "deadline exceeded"},
		"a frozen mirror":               {primary: turns{redirect("http://cdn.test/"), cut(good, cutAt, time.Minute), hang}, reason: "stalled"},
		"a mirror that restarts":        {primary: turns{redirect("http://cdn.test/"), broken, down, down, down, hangUp, good}},
		"a redirected continuation":     {primary: turns{broken, redirect("/v2"), good}},
		"a loop of redirects":           {primary: turns{broken, redirect("/v2")}, reason: "redirected too often"},
		"a first redirect to a mirror":  {primary: turns{broken, redirect("http://cdn.test/"), good}, reason: "302"},
		"an ignored If-Range":           {primary: turns{broken, withHeader(changed, "If-Range", "")}, reason: "ETag has changed"},
		"a range that leaves a gap":     {primary: turns{broken, shifted(good, 1025, size)}, reason: "another range"},
		"status 416":                    {primary: turns{broken, withHeader(good, "Range", "bytes=9999999-")}, reason: "416"},
		"a weak ETag":                   {primary: turns{cut(file(1, `W/"1"`), cutAt, 0)}, reason: "no strong ETag"},
		"a peer that hangs up":          {primary: turns{broken, hangUp}, reason: "cannot be resumed"},
		"no progress":                   {primary: turns{cut(good, 5000, 0)}, reason: "without progress"},
	} {
		t.Run(name, func(t *testing.T) {
			overBothProtocols(t, func(t *testing.T, serve func(http.Handler) *http.Transport) {
				mux, urls := http.NewServeMux(), []string{"http://a.test"}
				mux.Handle("/", inTurn(c.primary...))
				if c.standby != nil {
					mux.Handle("b.test/", c.standby)
					urls = append(urls, "http://b.test")
				}
				via, g := resuming(t, serve(mux), urls...)
				got, err := io.ReadAll(open(t, via))
				if !bytes.HasPrefix(content(1, size), got) || (err == nil) != (len(got) == size) {
					t.Errorf("got %d wrong bytes and %v", len(got), err)
				}
				if !strings.Contains(fmt.Sprint(err), cmp.Or(c.reason, "<nil>")) {
					t.Errorf("got the error %v, want %q", err, c.reason)
				}
				if errors.Is(err, io.EOF) {
					t.Errorf("the error %v matches io.EOF", err)
				}
				if n := g.Status().Calls.Failed; (n == 0) != (err == nil) {
					t.Errorf("the status has %d failed calls after the error %v", n, err)
				}
			})
		})
	}
}

func TestContinuationsBackOff(t *testing.T) {
	overBothProtocols(t, func(t *testing.T, serve func(http.Handler) *http.Transport) {
		good := file(1, `"1"`)
		via, _ := resuming(t, serve(during(4*time.Second, cut(good, 2000, 0), good)), "http://a.test")
		wantFile(t, open(t, via))
	})
}

func wantFile(t testing.TB, body io.Reader) {
	t.Helper()
	if got, err := io.ReadAll(body); err != nil || !bytes.Equal(got, content(1, size)) {
		t.Errorf("got %d of %d bytes and %v", len(got), size, err)
	}
}

func TestDownloadOutlastsTheEvictionOfItsHost(t *testing.T) {
	overBothProtocols(t, func(t *testing.T, serve func(http.Handler) *http.Transport) {
		p, _ := failoverhttp.NewPerHost(failoverhttp.PerHostConfig{
			Base: serve(cut(file(1, `"1"`), cutAt, 20*time.Minute)), Configure: func(_ string, t *failoverhttp.Transport) { t.Resume = true },
		})
		defer p.Close()
		if got, err := io.ReadAll(open(t, p)); !bytes.Equal(got, content(1, size)) {
			t.Errorf("got %d bytes and %v", len(got), err)
		}
	})
}

func TestCloseEndsAContinuation(t *testing.T) {
	overBothProtocols(t, func(t *testing.T, serve func(http.Handler) *http.Transport) {
		via, _ := resuming(t, serve(inTurn(cut(file(1, `"1"`), cutAt, 0), hang)), "http://a.test")
		body, start := open(t, via), time.Now()
		time.AfterFunc(time.Second, func() { body.Close() })
		if _, err := io.ReadAll(body); err == nil || time.Since(start) != time.Second {
			t.Errorf("got %v after %v", err, time.Since(start))
		}
	})
}
