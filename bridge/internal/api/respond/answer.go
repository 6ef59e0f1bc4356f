// Package respond is how the admin API words what it answers: errors by Connect, and results and errors by REST.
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

// Unavailable is how a failure of the database reads.
func Unavailable(err error) error {
	if errors.Is(err, context.Canceled) {
		return connect.NewError(connect.CodeCanceled, err)
	}
	return connect.NewError(connect.CodeUnavailable, err)
}

// Time is a time of the database, in milliseconds since 1970; none if it is 0.
func Time(milliseconds int64) *timestamppb.Timestamp {
	if milliseconds == 0 {
		return nil
	}
	return timestamppb.New(time.UnixMilli(milliseconds))
}

// JSON answers 200 with a value.
func JSON(w http.ResponseWriter, v any) { JSONWithStatus(w, http.StatusOK, v) }

// JSONWith answers with a status and a value.
func JSONWithStatus(w http.ResponseWriter, status int, v any) {
	text, err := json.Marshal(v)
	if err != nil { // nothing that is answered has what JSON lacks
		status, text = http.StatusInternalServerError, []byte(`{"error":"failed to encode the response"}`)
	}
	writeJSON(w, status, append(text, '\n'))
}

// write answers with a document in which what clusters and people wrote steers no terminal: many look at it with curl.
func writeJSON(w http.ResponseWriter, status int, document []byte) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_, _ = w.Write(logs.JSON(document)) // the caller is gone, if it fails
}

// Proto answers with a message as JSON.
func Proto(w http.ResponseWriter, status int, m proto.Message) {
	text, err := protojson.MarshalOptions{EmitUnpopulated: true}.Marshal(m)
	if err != nil {
		ErrorMessage(w, http.StatusInternalServerError, "failed to encode the response")
		return
	}
	writeJSON(w, status, text)
}

// Reason answers {"error": reason}.
func ErrorMessage(w http.ResponseWriter, status int, reason string) {
	JSONWithStatus(w, status, map[string]string{"error": cmp.Or(reason, http.StatusText(status))})
}

// Error answers with the words of an error, and the status of its Connect code.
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
	case connect.CodeUnimplemented, connect.CodeFailedPrecondition: // the configuration has switched it off
		return http.StatusNotImplemented
	case connect.CodeUnavailable:
		return http.StatusServiceUnavailable
	}
	return http.StatusInternalServerError
}

// Number reads a number from 0 to maximum of a request's query; otherwise is what it is if the query lacks it.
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
