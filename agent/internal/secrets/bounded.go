package secrets

import (
	"fmt"
	"io"
	"net/http"
)

// errLarge says that a server answers with more than any secret has.
var errLarge = fmt.Errorf("the response exceeds %d bytes", largest)

// bounded has no answer read beyond what a secret may hold.
type bounded struct{ http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (b bounded) RoundTrip(request *http.Request) (*http.Response, error) {
	answer, err := b.RoundTripper.RoundTrip(request)
	if err == nil {
		answer.Body = &body{answer.Body, largest}
	}
	return answer, err
}

type body struct {
	io.ReadCloser

	left int
}

// Read implements io.Reader.
func (b *body) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if b.left -= n; b.left < 0 {
		return 0, errLarge
	}
	return n, err
}
