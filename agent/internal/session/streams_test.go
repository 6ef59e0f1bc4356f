package session

import (
	"context"
	"errors"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/fairlead/fairlead/internal/testing/must"
	agentv1 "github.com/fairlead/fairlead/proto/gen/fairlead/agent/v1"
)

func TestOpenStreams_ClosesConnectionIfEitherFails(t *testing.T) {
	for _, failing := range []string{"Inventory", "Operations"} {
		// The interceptor opens no stream, so the client never connects.
		open := func(_ context.Context, _ *grpc.StreamDesc, _ *grpc.ClientConn, method string, _ grpc.Streamer,
			_ ...grpc.CallOption) (stream grpc.ClientStream, err error) {
			if strings.HasSuffix(method, failing) {
				err = errors.New("cannot open " + failing)
			}
			return nil, err
		}
		client, err := grpc.NewClient("passthrough:///127.0.0.1:0", grpc.WithStreamInterceptor(open),
			grpc.WithTransportCredentials(insecure.NewCredentials()))
		must.NoError(t, err)
		t.Cleanup(func() { must.NoError(t, client.Close()) })
		ctx, cancel := context.WithCancel(t.Context())
		c := &connection{client: agentv1.NewAgentServiceClient(client), ctx: ctx, cancel: cancel}

		c.openStreams("secret")
		if reason := c.failureReason(); ctx.Err() == nil || !strings.Contains(reason, "cannot open "+failing) {
			t.Errorf("%s: got %v and the reason %q, want a closed connection", failing, ctx.Err(), reason)
		}
	}
}
