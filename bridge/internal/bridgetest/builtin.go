package bridgetest

import (
	"context"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/fairlead/fairlead/internal/testing/must"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

// ReportAsFakePlugin reports built-in accounts, each as a JSON message, and the tentative accounts that are loaded.
func (b *Bridge) ReportAsFakePlugin(accounts []string, loaded ...string) {
	b.t.Helper()
	report := &clouddriverv1.ReportBuiltInAccountsRequest{Replica: "fake", Loaded: loaded}
	for _, text := range accounts {
		account := &clouddriverv1.BuiltInAccount{}
		must.NoError(b.t, protojson.Unmarshal([]byte(text), account))
		report.Accounts = append(report.Accounts, account)
	}
	_, err := b.PluginClient().ReportBuiltInAccounts(b.t.Context(), connect.NewRequest(report))
	must.NoError(b.t, err)
}

// ListAsFakePlugin returns the account list that a plugin would receive.
func (b *Bridge) ListAsFakePlugin() *clouddriverv1.WatchAccountsResponse {
	b.t.Helper()
	ctx, cancel := context.WithCancel(b.t.Context())
	stream, err := b.PluginClient().WatchAccounts(ctx, connect.NewRequest(&clouddriverv1.WatchAccountsRequest{}))
	must.NoError(b.t, err)
	defer stream.Close()
	defer cancel()
	if !stream.Receive() {
		b.t.Fatalf("no account list: %v", stream.Err())
	}
	return stream.Msg()
}
