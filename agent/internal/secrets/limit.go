package secrets

import (
	"fmt"
	"io"
	"net/http"
)

// errResponseTooLarge is returned when a response exceeds maxSecretBytes.
var errResponseTooLarge = fmt.Errorf("the response exceeds %d bytes", maxSecretBytes)

// limitedTransport limits response bodies to maxSecretBytes.
type limitedTransport struct{ http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (b limitedTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := b.RoundTripper.RoundTrip(request)
	if err == nil {
		response.Body = &limitedBody{response.Body, maxSecretBytes}
	}
	return response, err
}

type limitedBody struct {
	io.ReadCloser

	remaining int
}

// Read implements io.Reader.
func (b *limitedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if b.remaining -= n; b.remaining < 0 {
		return 0, errResponseTooLarge
	}
	return n, err
}
