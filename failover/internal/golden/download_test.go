package golden

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"
)

const (
	filePath  = "/file"
	file      = "0123456789abcdefghijklmnopqrstuv"
	chunkSize = 8
)

// serveFile gives a response the file, or the part that its request asks for. With the fault "cut"
// or "stall", only the first chunk arrives.
func serveFile(resp *http.Response, fault string, chunkDelay time.Duration) {
	from := 0
	if _, err := fmt.Sscanf(resp.Request.Header.Get("Range"), "bytes=%d-", &from); err == nil {
		resp.StatusCode = http.StatusPartialContent
		resp.Header.Set("Content-Range", fmt.Sprintf("bytes %d-%d/%d", from, len(file)-1, len(file)))
	}
	resp.Header.Set("ETag", `"1"`)
	resp.Header.Set("Accept-Ranges", "bytes")
	resp.ContentLength = int64(len(file) - from)
	resp.Body = io.NopCloser(&chunks{req: resp.Request, rest: strings.NewReader(file[from:]), fault: fault, delay: chunkDelay})
}

// chunks is a response body that arrives over time.
type chunks struct {
	req   *http.Request
	rest  *strings.Reader
	fault string
	delay time.Duration // before each chunk
	begun bool
}

func (c *chunks) Read(p []byte) (int, error) {
	if c.rest.Len() == 0 {
		return 0, io.EOF
	}
	delay := c.delay
	if c.begun && c.fault == "stall" {
		delay = time.Hour
	}
	if err := sleep(c.req.Context(), delay); err != nil {
		return 0, err
	}
	if c.begun && c.fault == "cut" {
		return 0, io.ErrUnexpectedEOF
	}
	c.begun = true
	return c.rest.Read(p[:min(len(p), chunkSize)])
}
