package hub

import (
	"context"
	"fmt"
	"strings"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/internal/wake"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

func pluginRequest[T any](c *bridgeClient, message *T) *connect.Request[T] {
	request := connect.NewRequest(message)
	request.Header().Set("Authorization", "Bearer "+c.pluginSecret)
	return request
}

// discardingCodec requests JSON, and does not parse the responses, which would take CPU time from the bridges.
type discardingCodec struct{}

// Name implements connect.Codec.
func (discardingCodec) Name() string { return "json" }

// Marshal implements connect.Codec.
func (discardingCodec) Marshal(message any) ([]byte, error) {
	return protojson.Marshal(message.(proto.Message))
}

// Unmarshal implements connect.Codec.
func (discardingCodec) Unmarshal([]byte, any) error { return nil }

// runAccountWatch watches the account list until ctx is canceled, also across restarts of the bridge.
func (c *bridgeClient) runAccountWatch(ctx context.Context) {
	for range wake.NowAndEvery(ctx, time.Second) {
		if err := c.watchAccounts(ctx); err != nil {
			c.failures.Add(1)
		}
	}
}

// watchAccounts makes the calls of the plugin's AccountWatcher.
func (c *bridgeClient) watchAccounts(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	request := pluginRequest(c, &clouddriverv1.WatchAccountsRequest{Unchanged: true, Compact: true})
	stream, err := c.watcher.WatchAccounts(ctx, request)
	if err != nil {
		return err
	}
	for stream.Receive() {
		if _, err := c.watcher.GetStatus(ctx, pluginRequest(c, &clouddriverv1.GetStatusRequest{})); err != nil {
			return err
		}
	}
	return stream.Err()
}

// deploy applies a ConfigMap as Clouddriver does, and verifies that the agent returned it.
func (c *bridgeClient) deploy(ctx context.Context, account string) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	const manifest = `{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":%q,"namespace":"default"}}`
	stream, err := c.plugin.Execute(ctx, pluginRequest(c, &clouddriverv1.ExecuteRequest{
		Account:   account,
		Arguments: []string{"apply", "-o", "json", "-f", "-"},
		Stdin:     fmt.Appendf(nil, manifest, account),
		TimeoutMs: 30_000,
	}))
	if err != nil {
		return err
	}
	defer stream.Close()

	var output strings.Builder
	hasSucceeded := false
	for stream.Receive() {
		output.Write(stream.Msg().GetStdout())
		output.Write(stream.Msg().GetStderr())
		if exit := stream.Msg().GetExit(); exit != nil {
			hasSucceeded = exit.GetCode() == 0
		}
	}
	if err := stream.Err(); err != nil {
		return err
	}
	if !hasSucceeded || !strings.Contains(output.String(), account) {
		return fmt.Errorf("apply in account %s: %s", account, strings.TrimSpace(output.String()))
	}
	return nil
}
