package parity

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strconv"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// doRequest sends a request, and returns the status and body of the response, even if it is an error.
func (s *suite) doRequest(ctx context.Context, t *testing.T, method, path string, body any) map[string]any {
	t.Helper()
	encoded, err := json.Marshal(body)
	must.NoError(t, err)
	request, err := http.NewRequestWithContext(ctx, method, s.Clouddriver.URL+path, bytes.NewReader(encoded))
	must.NoError(t, err)
	request.Header.Set("Content-Type", "application/json")
	response, err := http.DefaultClient.Do(request)
	must.NoError(t, err)
	defer func() { _ = response.Body.Close() }()
	content, err := io.ReadAll(response.Body)
	must.NoError(t, err)
	var decoded any
	if len(content) > 0 {
		must.NoError(t, json.Unmarshal(content, &decoded))
	}
	if failure, ok := decoded.(map[string]any); ok {
		delete(failure, "timestamp")
	}
	return map[string]any{"status": strconv.Itoa(response.StatusCode), "body": decoded}
}

// get returns the decoded content of a view. Numbers are compared by value, because the built-in provider's cache goes
// through Gson, which writes 3.0 for 3.
func (s *suite) get(ctx context.Context, path string) (any, error) {
	var body any
	err := s.REST().Get(ctx, path, &body)
	var status *testenv.StatusError
	switch {
	case errors.As(err, &status):
		var errorBody struct{ Error, Message string }
		_ = json.Unmarshal([]byte(status.Body), &errorBody)
		return map[string]any{"status": float64(status.Code), "error": errorBody.Error, "message": errorBody.Message},
			nil
	case err != nil:
		return nil, err
	}
	return body, nil
}

func equalJSON(a, b any) bool {
	x, _ := json.Marshal(a)
	y, _ := json.Marshal(b)
	return bytes.Equal(x, y)
}

// equalSets compares lists that have been sorted by their JSON.
func equalSets(a, b []any) bool { return equalJSON(a, b) }
