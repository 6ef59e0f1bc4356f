package session

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// explainError describes why a stream closed and, if known, how to fix the problem.
func explainError(err error) string {
	if errors.Is(err, io.EOF) {
		return "the bridge closed the session"
	}
	st, ok := status.FromError(err)
	if !ok {
		return err.Error()
	}
	if code, text := httpStatus(st); code != 0 {
		return explainHTTPStatus(code, text)
	}
	if reason := explainNetworkError(st); reason != "" {
		return reason
	}
	switch st.Code() {
	case codes.Unauthenticated:
		return fmt.Sprintf("the bridge could not authenticate this agent: %s", st.Message())
	case codes.PermissionDenied:
		return fmt.Sprintf("the bridge rejected this agent: %s", st.Message())
	case codes.ResourceExhausted:
		// gRPC uses this text for a message that exceeds either side's size limit. Only the agent's account list can be
		// that large, because all other data is split across messages.
		if strings.Contains(st.Message(), "larger than max") {
			return "this agent's account list exceeds the bridge's message size limit; move some accounts to another agent or upgrade the bridge (" + st.Message() + ")"
		}
		return st.Message()
	case codes.OK, codes.Canceled:
		return "the stream was closed"
	default:
		return st.Message()
	}
}
