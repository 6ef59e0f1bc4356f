package session

import (
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

func TestAnAgentSaysThatItHasTooManyAccounts(t *testing.T) {
	// The words are grpc-go's (rpc_util.go, stream.go), of this end and of the other.
	for _, library := range []string{
		"trying to send message larger than max (20000000 vs. 16777216)",
		"grpc: received message after decompression larger than max 5242880",
	} {
		said := explainError(status.Error(codes.ResourceExhausted, library))
		if !strings.Contains(said, library) || !strings.Contains(said, "move some accounts to another agent") {
			t.Error(said)
		}
	}
}

func TestAnAgentSaysWhatStandsBetweenItAndItsBridge(t *testing.T) {
	// The words are grpc-go's (internal/transport, http2_client.go) for an answer that has no status of gRPC.
	const library = "unexpected HTTP status code received from server: "
	const page = `; transport: received unexpected content-type "text/html"`
	for answer, want := range map[string]string{
		"413 (Request Entity Too Large)": "client_max_body_size 0",
		"502 (Bad Gateway)":              "returned HTTP 502 (Bad Gateway); check that",
	} {
		said := explainError(status.Error(codes.Unknown, library+answer+page))
		if !strings.Contains(said, want) || strings.Contains(said, "content-type") {
			t.Errorf("%s: %s", answer, said)
		}
	}
}
