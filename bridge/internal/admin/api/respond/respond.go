// Package respond has helpers for admin API responses: Connect errors, and JSON results and errors for REST.
package respond

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/fairlead/fairlead/proto/logs"
)

// Unavailable wraps a database error as a Connect error with the code Unavailable, or Canceled if the request was
// canceled.
func Unavailable(err error) error {
	if errors.Is(err, context.Canceled) {
		return connect.NewError(connect.CodeCanceled, err)
	}
	return connect.NewError(connect.CodeUnavailable, err)
}

// TimestampFromMillis converts Unix milliseconds to a timestamp. It returns nil for 0.
func TimestampFromMillis(milliseconds int64) *timestamppb.Timestamp {
	if milliseconds == 0 {
		return nil
	}
	return timestamppb.New(time.UnixMilli(milliseconds))
}

// JSON responds with status 200 and v as JSON.
func JSON(w http.ResponseWriter, v any) { JSONWithStatus(w, http.StatusOK, v) }

// JSONWithStatus responds with the given status and v as JSON.
func JSONWithStatus(w http.ResponseWriter, status int, v any) {
	text, err := json.Marshal(v)
	if err != nil { // This should not happen, because all response types can be encoded.
		status, text = http.StatusInternalServerError, []byte(`{"error":"failed to encode the response"}`)
	}
	writeJSON(w, status, append(text, '\n'))
}

// writeJSON writes a JSON document with control characters escaped. Responses contain text from clusters and users, and
// are often viewed in a terminal with curl.
func writeJSON(w http.ResponseWriter, status int, document []byte) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_, _ = w.Write(logs.JSON(document)) // Ignore the write error, because the client may have disconnected.
}

// Proto responds with a protobuf message as JSON.
func Proto(w http.ResponseWriter, status int, m proto.Message) {
	text, err := protojson.MarshalOptions{EmitUnpopulated: true}.Marshal(m)
	if err != nil {
		ErrorMessage(w, http.StatusInternalServerError, "failed to encode the response")
		return
	}
	writeJSON(w, status, text)
}

// ErrorMessage responds with the given status and {"error": reason}.
func ErrorMessage(w http.ResponseWriter, status int, reason string) {
	JSONWithStatus(w, status, map[string]string{"error": cmp.Or(reason, http.StatusText(status))})
}

// Error responds with the message of err and the HTTP status for its Connect code.
func Error(w http.ResponseWriter, err error) {
	var c *connect.Error
	text := err.Error()
	if errors.As(err, &c) {
		text = c.Message()
	}
	ErrorMessage(w, httpStatus(err), text)
}

func httpStatus(err error) int {
	switch connect.CodeOf(err) {
	case connect.CodeInvalidArgument:
		return http.StatusBadRequest
	case connect.CodeNotFound:
		return http.StatusNotFound
	case connect.CodePermissionDenied:
		return http.StatusForbidden
	case connect.CodeUnimplemented, connect.CodeFailedPrecondition: // Both codes mean that the feature is disabled.
		return http.StatusNotImplemented
	case connect.CodeUnavailable:
		return http.StatusServiceUnavailable
	}
	return http.StatusInternalServerError
}

// QueryInt parses a query parameter as an integer from 0 to maxValue. It returns defaultValue if the parameter is
// missing.
func QueryInt(r *http.Request, name string, defaultValue, maxValue int) (int, error) {
	text := r.URL.Query().Get(name)
	if text == "" {
		return defaultValue, nil
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 0 || n > maxValue {
		return 0, fmt.Errorf("%s: invalid value %q: must be an integer between 0 and %d", name, text, maxValue)
	}
	return n, nil
}
