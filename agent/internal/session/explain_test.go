package session

import (
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

func TestExplainError_MessageTooLarge(t *testing.T) {
	// These are grpc-go's messages for the sending and the receiving side (rpc_util.go, stream.go).
	for _, grpcMessage := range []string{
		"trying to send message larger than max (20000000 vs. 16777216)",
		"grpc: received message after decompression larger than max 5242880",
	} {
		got := explainError(status.Error(codes.ResourceExhausted, grpcMessage))
		if !strings.Contains(got, grpcMessage) || !strings.Contains(got, "move some accounts to another agent") {
			t.Error(got)
		}
	}
}

func TestExplainError_ProxyResponse(t *testing.T) {
	// This is grpc-go's message for a response without a gRPC status (internal/transport/http2_client.go).
	const grpcMessage = "unexpected HTTP status code received from server: "
	const page = `; transport: received unexpected content-type "text/html"`
	for httpStatus, want := range map[string]string{
		"413 (Request Entity Too Large)": "client_max_body_size 0",
		"502 (Bad Gateway)":              "returned HTTP 502 (Bad Gateway); check that",
	} {
		got := explainError(status.Error(codes.Unknown, grpcMessage+httpStatus+page))
		if !strings.Contains(got, want) || strings.Contains(got, "content-type") {
			t.Errorf("%s: %s", httpStatus, got)
		}
	}
}
