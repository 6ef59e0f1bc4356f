package transport

import (
	"bytes"
	"io"
	"net/http"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// dryDelete are the options of a deletion that is none. An API server that finds options in the body does not look at
// the query.
const dryDelete = `{"kind":"DeleteOptions","apiVersion":"v1","dryRun":["All"]}`

// dry makes a dry run of a request.
func dry(req *http.Request) *http.Request {
	if req.Method == http.MethodGet || req.Method == http.MethodHead {
		return req
	}
	run := req.Clone(req.Context())
	query := run.URL.Query()
	query.Set("dryRun", metav1.DryRunAll)
	run.URL.RawQuery = query.Encode()
	if req.Method != http.MethodDelete {
		return run
	}
	if req.Body != nil {
		_ = req.Body.Close()
	}
	run.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader([]byte(dryDelete))), nil }
	run.Body, _ = run.GetBody()
	run.ContentLength = int64(len(dryDelete))
	run.Header.Set("Content-Type", "application/json")
	return run
}
