package bridgetest

import (
	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/internal/testing/must"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

// PollAsFakePlugin lists a kind as one of Clouddriver's caching agents would, and discards the result.
func (b *Bridge) PollAsFakePlugin(account, kind string) {
	b.t.Helper()
	stream, err := b.PluginClient().Execute(b.t.Context(), connect.NewRequest(&clouddriverv1.ExecuteRequest{
		Account: account, Poll: true, Arguments: []string{"-o", "json", "get", kind}}))
	must.NoError(b.t, err)
	defer stream.Close()
	exited := false
	for stream.Receive() {
		exited = exited || stream.Msg().GetExit() != nil
	}
	if !exited {
		b.t.Fatalf("the poll has no exit code: %v", stream.Err())
	}
}

// PluginProblems returns the problems that the plugin would show in Clouddriver's /health.
func (b *Bridge) PluginProblems() []string {
	b.t.Helper()
	status, err := b.PluginClient().GetStatus(b.t.Context(), connect.NewRequest(&clouddriverv1.GetStatusRequest{}))
	must.NoError(b.t, err)
	return status.Msg.GetProblems()
}
