package failoverhttp

import (
	"net/http"
	"testing"
)

func TestRangeIn(t *testing.T) {
	const date = "Fri, 01 Jan 1999 00:00:00 GMT"
	content := representation{modified: date, encoding: "gzip", length: 100}
	for _, c := range []struct {
		status                           int
		contentRange, modified, encoding string
		length                           int64
		want                             byteRange // empty for an error
	}{
		{206, "bytes 50-99/100", date, "gzip", 50, byteRange{50, 100}},
		{206, "bytes 50-99/100", "", "", 50, byteRange{50, 100}},
		{206, "Bytes 10-50/*", date, "gzip", -1, byteRange{10, 51}},
		{200, "", date, "gzip", 100, byteRange{0, 100}},
		{200, "", "", "gzip", 100, byteRange{}},
		{200, "", date, "", 100, byteRange{}},
		{200, "", date, "gzip", 101, byteRange{}},
		{206, "bytes 50-99/100", date, "br", 50, byteRange{}},
		{206, "bytes 50-99/100", date, "gzip", 49, byteRange{}},
		{206, "bytes 50-99/101", date, "gzip", 50, byteRange{}},
		{206, "bytes 50-100/100", date, "gzip", 51, byteRange{}},
		{206, "bytes 51-99/100", date, "gzip", 49, byteRange{}},
		{206, "bytes 10-49/100", date, "gzip", 40, byteRange{}},
		{206, "bytes +50-99/100", date, "gzip", 50, byteRange{}},
		{206, "items 50-99/100", date, "gzip", 50, byteRange{}},
		{204, "", date, "gzip", 100, byteRange{}},
	} {
		header := http.Header{"Content-Range": {c.contentRange}, "Last-Modified": {c.modified}, "Content-Encoding": {c.encoding}}
		got, err := content.rangeIn(&http.Response{StatusCode: c.status, Header: header, ContentLength: c.length}, 50)
		if got != c.want || (err != nil) != (c.want == byteRange{}) {
			t.Errorf("%+v: got %v and %v", c, got, err)
		}
	}
}

func FuzzContentRange(f *testing.F) {
	f.Add("bytes 0-499/1234", int64(1234))
	f.Add("bytes 1-9223372036854775807/*", int64(5))
	f.Fuzz(func(t *testing.T, header string, length int64) {
		r := parseContentRange(header, length)
		if r == (byteRange{}) {
			return
		}
		if r.start < 0 || r.start >= r.end || r.end > length {
			t.Errorf("%q gives %v for the length %d", header, r, length)
		}
	})
}
