package bridgetest

import (
	"context"
	"net/http"
	"os"
	"strings"
	"sync"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/fairlead/fairlead/internal/testing/must"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	"github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1/clouddriverv1connect"
)

// ConnectFakePlugin makes the bridge see a connected plugin until the test ends. The plugin reports nothing.
func (b *Bridge) ConnectFakePlugin() {
	b.t.Helper()
	stream, err := b.pluginClient().WatchAccounts(b.t.Context(),
		newPluginRequest(b, &clouddriverv1.WatchAccountsRequest{}))
	must.NoError(b.t, err)
	if !stream.Receive() {
		b.t.Fatalf("no account list: %v", stream.Err())
	}
	var reader sync.WaitGroup
	reader.Go(func() {
		defer stream.Close()
		for stream.Receive() {
			continue
		}
	})
	b.t.Cleanup(reader.Wait)
}

// StartFakePlugin simulates the plugin in a Clouddriver whose configuration contains the given accounts. The fake
// plugin sends the accounts whenever the bridge requests them, until the test ends.
func (b *Bridge) StartFakePlugin(accounts ...map[string]any) {
	b.t.Helper()
	b.StartFakePluginWithCredentials(nil, accounts...)
}

// StartFakePluginWithCredentials is like StartFakePlugin, but also reports the credentials that the definitions
// reference.
func (b *Bridge) StartFakePluginWithCredentials(credentials []*clouddriverv1.Credentials, accounts ...map[string]any) {
	b.t.Helper()
	content, err := os.ReadFile(b.Config.Plugin.SecretFile)
	if err != nil {
		b.t.Fatal(err)
	}
	report := &clouddriverv1.ReportAccountsRequest{Credentials: credentials}
	for _, account := range accounts {
		definition, err := structpb.NewStruct(account)
		if err != nil {
			b.t.Fatal(err)
		}
		report.Accounts = append(report.Accounts, definition)
	}
	client := clouddriverv1connect.NewClouddriverServiceClient(http.DefaultClient, "http://"+b.Config.Plugin.Address,
		connect.WithProtoJSON())
	authorization := "Bearer " + strings.TrimSpace(string(content))
	ctx, stop := context.WithCancel(context.WithoutCancel(b.t.Context()))
	done := make(chan struct{})
	go func() {
		defer close(done)
		request := connect.NewRequest(&clouddriverv1.WatchAccountsRequest{})
		request.Header().Set("Authorization", authorization)
		stream, err := client.WatchAccounts(ctx, request)
		if err != nil {
			return
		}
		defer func() { _ = stream.Close() }()
		for stream.Receive() {
			if number := stream.Msg().GetCapture().GetSurvey(); number > report.GetSurvey() {
				report.Survey = number
				request := connect.NewRequest(report)
				request.Header().Set("Authorization", authorization)
				// Ignore errors, because the bridge reports a missing response itself.
				_, _ = client.ReportAccounts(ctx, request)
			}
		}
	}()
	b.t.Cleanup(func() { stop(); <-done })
}
