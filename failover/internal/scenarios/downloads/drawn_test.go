package downloads

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/random"
)

// drawResponse returns a handler with random faults. Unless changes is set, it serves the first version.
func drawResponse(validator func(version byte) http.HandlerFunc, changes bool) http.HandlerFunc {
	h := validator(1)
	if changes && random.N(4) == 0 {
		h = validator(2)
	}
	switch random.N(12) {
	case 0:
		return hangUp
	case 1:
		return redirect(fmt.Sprintf("/%d", random.N(100)))
	case 2:
		h = withHeader(h, "Range", "")
	case 3:
		h = withHeader(h, "If-Range", "")
	case 4:
		h = shifted(h, -random.N(size), size)
	case 5:
		h = shifted(h, 0, 2000+random.N(size))
	case 6:
		if changes {
			h = shifted(h, random.N(3000), 1+random.N(3000))
		}
	}
	return cut(h, 16+random.N(3*size/2), 0)
}

// TestIdenticalBytesOrAnError draws cuts, redirects, odd ranges, peers that hang up and changes of the
// file. Without a change, most downloads succeed.
func TestIdenticalBytesOrAnError(t *testing.T) {
	want := content(1, size)
	for name, versions := range map[string][2]http.HandlerFunc{
		"an ETag":          {file(1, `"1"`), file(2, `"2"`)},
		"a reused ETag":    {file(1, `"1"`), file(2, `"1"`)},
		"a date":           {dated(1, "", lastYear), dated(2, "", lastYear.Add(time.Second))},
		"an unquoted ETag": {dated(1, "0x1", lastYear), dated(2, "0x2", lastYear)},
	} {
		t.Run(name, func(t *testing.T) {
			validator := func(version byte) http.HandlerFunc { return versions[version-1] }
			overBothProtocols(t, func(t *testing.T, serve func(http.Handler) *http.Transport) {
				for _, changes := range []bool{false, true} {
					if name == "a reused ETag" && changes {
						validator = func(version byte) http.HandlerFunc { return withOverlap(versions[version-1]) }
					}
					mux := http.NewServeMux()
					mux.Handle("a.test/file", byRange(redirect("http://cdn.test/"), redirect("http://cdn2.test/")))
					mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
						if r.Header.Get("Range") == "" {
							cut(versions[0], 16+random.N(size), 0)(w, r)
						} else {
							drawResponse(validator, changes)(w, r)
						}
					})
					via, _ := resuming(t, serve(mux), "http://a.test")
					failed := 0
					for i := range 30 {
						got, err := readToError(openURL(t, via, []string{"http://a.test/file", "http://a.test/direct"}[i%2]))
						if !bytes.HasPrefix(want, got) || errors.Is(err, io.EOF) != (len(got) == size) {
							t.Fatalf("got %d bytes, which are wrong or do not suit the error %v", len(got), err)
						}
						if len(got) < size {
							failed++
						}
					}
					if !changes && failed > 10 {
						t.Errorf("%d of 30 downloads of one file have failed", failed)
					}
				}
			})
		})
	}
}

// withOverlap serves the whole file, so that the comparison of known bytes can always find a change.
func withOverlap(h http.HandlerFunc) http.HandlerFunc { return withHeader(h, "Range", "") }

// byRange uses one handler for the first request of a download, and one for its continuations.
func byRange(first, later http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Range") == "" {
			first(w, r)
		} else {
			later(w, r)
		}
	}
}

// readToError is io.ReadAll, but also returns io.EOF.
func readToError(r io.Reader) ([]byte, error) {
	got, err := io.ReadAll(r)
	return got, cmp.Or(err, io.EOF)
}
