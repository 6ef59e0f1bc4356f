package fakekube

import (
	"cmp"
	"net/http"
	"strings"

	"github.com/klauspost/compress/gzip"
)

// An API server compresses a response that exceeds minCompressedBytes, at the fastest level.
const minCompressedBytes = 128 << 10

func acceptsCompressedList(r *http.Request) bool {
	return !r.URL.Query().Has("watch") && strings.Contains(r.Header.Get("Accept-Encoding"), "gzip")
}

// compressingWriter buffers a response until it is large enough to compress, or until close is called.
type compressingWriter struct {
	http.ResponseWriter

	status int
	buffer []byte
	gzip   *gzip.Writer
}

func (w *compressingWriter) WriteHeader(status int) { w.status = status }

func (w *compressingWriter) Write(part []byte) (_ int, err error) {
	if w.gzip != nil {
		return w.gzip.Write(part)
	}
	if w.buffer = append(w.buffer, part...); len(w.buffer) <= minCompressedBytes {
		return len(part), nil
	}

	w.Header().Set("Content-Encoding", "gzip")
	w.ResponseWriter.WriteHeader(cmp.Or(w.status, http.StatusOK))
	if w.gzip, err = gzip.NewWriterLevel(w.ResponseWriter, gzip.BestSpeed); err != nil {
		return 0, err
	}
	_, err = w.gzip.Write(w.buffer)
	return len(part), err
}

// close ends the response. A write fails only if the client has left.
func (w *compressingWriter) close() {
	if w.gzip != nil {
		_ = w.gzip.Close()
		return
	}
	w.ResponseWriter.WriteHeader(cmp.Or(w.status, http.StatusOK))
	_, _ = w.ResponseWriter.Write(w.buffer)
}
