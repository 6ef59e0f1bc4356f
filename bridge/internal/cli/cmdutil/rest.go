package cmdutil

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/internal/truncate"
)

const (
	restTimeout          = time.Minute
	maxRESTResponseBytes = 1 << 20
)

// GetJSON reads a path of the admin endpoint with the selected credentials.
func (o *Options) GetJSON(ctx context.Context, r BridgeRoute, path string, result any) error {
	client, err := o.httpClient(r)
	if err != nil {
		return err
	}
	defer o.StartProgress(os.Stderr, "waiting for "+o.DescribeBridge())()
	return o.ExplainError(RequestJSON(ctx, client, http.MethodGet, r.URL+path, result))
}

// RequestJSON sends a request without a body and decodes the response. Its errors have the codes that ExplainError
// expects. A response that is not from a bridge with that route has connect.CodeUnimplemented.
func RequestJSON(ctx context.Context, client *http.Client, method, url string, result any) error {
	requestCtx, cancel := context.WithTimeout(ctx, restTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(requestCtx, method, url, nil)
	if err != nil {
		return err
	}
	response, err := client.Do(request)
	var body []byte
	if err == nil {
		defer response.Body.Close()
		body, err = io.ReadAll(io.LimitReader(response.Body, maxRESTResponseBytes))
	}
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case err != nil:
		return connect.NewError(connect.CodeUnavailable, err)
	case response.StatusCode == http.StatusOK && json.Unmarshal(body, result) == nil:
		return nil
	}
	var details struct{ Message string }
	if json.Unmarshal(body, &details) != nil || details.Message == "" {
		details.Message = string(body)
	}
	message := errors.New(truncate.Message(strings.Join(strings.Fields(details.Message), " "), 1000))
	status := fmt.Errorf("HTTP status %d", response.StatusCode)
	switch {
	case response.StatusCode == http.StatusUnauthorized:
		return connect.NewWireError(connect.CodeUnauthenticated, message)
	case response.StatusCode == http.StatusForbidden:
		return connect.NewWireError(connect.CodePermissionDenied, message)
	case response.StatusCode >= http.StatusInternalServerError:
		return connect.NewWireError(connect.CodeUnavailable, fmt.Errorf("%s returned %w: %w", url, status, message))
	}
	return connect.NewWireError(connect.CodeUnimplemented, status)
}
