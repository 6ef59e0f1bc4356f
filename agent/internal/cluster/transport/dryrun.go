package transport

import (
	"bytes"
	"io"
	"net/http"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// dryRunDeleteOptions is the body of a dry-run delete. The dryRun query parameter is not enough, because the API server
// ignores the query parameters of a delete whose body has options.
const dryRunDeleteOptions = `{"kind":"DeleteOptions","apiVersion":"v1","dryRun":["All"]}`

// withDryRun returns req as a server-side dry run. GET and HEAD requests are returned unchanged.
func withDryRun(req *http.Request) *http.Request {
	if req.Method == http.MethodGet || req.Method == http.MethodHead {
		return req
	}
	clone := req.Clone(req.Context())
	query := clone.URL.Query()
	query.Set("dryRun", metav1.DryRunAll)
	clone.URL.RawQuery = query.Encode()
	if req.Method != http.MethodDelete {
		return clone
	}
	if req.Body != nil {
		_ = req.Body.Close()
	}
	clone.GetBody = func() (io.ReadCloser, error) {
		return io.NopCloser(bytes.NewReader([]byte(dryRunDeleteOptions))), nil
	}
	clone.Body, _ = clone.GetBody()
	clone.ContentLength = int64(len(dryRunDeleteOptions))
	clone.Header.Set("Content-Type", "application/json")
	return clone
}
