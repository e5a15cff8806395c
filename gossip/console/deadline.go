package console

import (
	"net/http"
	"slices"
	"time"
)

// writeChunkSize is the number of bytes that a client must accept within writeTimeout.
const writeChunkSize = 64 << 10

// deadlineWriter renews the write deadline for each chunk of a response. A slow client therefore
// gets the whole response, while one that has stopped reading is dropped.
type deadlineWriter struct {
	http.ResponseWriter
	err error // the error that ended the response early
}

// Unwrap is for http.ResponseController.
func (p *deadlineWriter) Unwrap() http.ResponseWriter { return p.ResponseWriter }

func (p *deadlineWriter) Write(b []byte) (n int, err error) {
	rc := http.NewResponseController(p.ResponseWriter)
	for part := range slices.Chunk(b, writeChunkSize) {
		_ = rc.SetWriteDeadline(time.Now().Add(writeTimeout)) // if the writer does not support it, the server's WriteTimeout applies
		wrote, err := p.ResponseWriter.Write(part)
		n += wrote
		if err != nil {
			p.err = err
			return n, err
		}
	}
	return n, nil
}
