package session_test

import (
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/proto/compress"
	agentv1 "github.com/fairlead/fairlead/proto/gen/fairlead/agent/v1"
	"github.com/fairlead/fairlead/proto/link"
)

func TestSession_LimitsFrameSize(t *testing.T) {
	t.Parallel()
	w := newFixture(t, storetest.Migrated(t), "b", cache.Options{})
	ctx := metadata.AppendToOutgoingContext(t.Context(), "authorization", "Bearer "+w.token)
	tooLarge := helloFrame(strings.Repeat("x", link.MaxFrameBytes), nil)

	for _, compression := range []string{encoding.Identity, compress.Name} {
		stream, err := agentv1.NewAgentServiceClient(w.conn).Session(ctx, grpc.UseCompressor(compression))
		must.NoError(t, err)
		must.NoError(t, stream.Send(helloFrame(compression, nil)))
		if frame, err := stream.Recv(); frame.GetWelcome() == nil {
			t.Fatalf("%s: got %v and %v, want a Welcome", compression, frame, err)
		}

		_ = stream.Send(tooLarge) // Recv returns the status.
		for err == nil {
			_, err = stream.Recv()
		}
		if status.Code(err) != codes.ResourceExhausted || !strings.Contains(err.Error(), "larger than max") {
			t.Errorf("%s: got %v", compression, err)
		}
	}
}
