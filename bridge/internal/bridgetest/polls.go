package bridgetest

import (
	"net/http"
	"os"
	"strings"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/internal/testing/must"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	"github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1/clouddriverv1connect"
)

// PollAsFakePlugin lists a kind as one of Clouddriver's caching agents would, and discards the result.
func (b *Bridge) PollAsFakePlugin(account, kind string) {
	b.t.Helper()
	stream, err := b.pluginClient().Execute(b.t.Context(), newPluginRequest(b, &clouddriverv1.ExecuteRequest{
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
	status, err := b.pluginClient().GetStatus(b.t.Context(), newPluginRequest(b, &clouddriverv1.GetStatusRequest{}))
	must.NoError(b.t, err)
	return status.Msg.GetProblems()
}

func (b *Bridge) pluginClient() clouddriverv1connect.ClouddriverServiceClient {
	return clouddriverv1connect.NewClouddriverServiceClient(http.DefaultClient, "http://"+b.Config.Plugin.Address,
		connect.WithProtoJSON())
}

func newPluginRequest[T any](b *Bridge, message *T) *connect.Request[T] {
	b.t.Helper()
	secret, err := os.ReadFile(b.Config.Plugin.SecretFile)
	must.NoError(b.t, err)
	request := connect.NewRequest(message)
	request.Header().Set("Authorization", "Bearer "+strings.TrimSpace(string(secret)))
	return request
}
