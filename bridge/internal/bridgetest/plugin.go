package bridgetest

import (
	"sync"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/internal/testing/fakeplugin"
	"github.com/fairlead/fairlead/internal/testing/must"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	"github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1/clouddriverv1connect"
)

// PluginClient returns a client that calls the bridge as Clouddriver's plugin does.
func (b *Bridge) PluginClient() clouddriverv1connect.ClouddriverServiceClient {
	return fakeplugin.NewClient("http://"+b.Config.Plugin.Address, b.Config.Plugin.SecretFile)
}

// ConnectFakePlugin makes the bridge see a connected plugin until the test ends. The plugin reports nothing.
func (b *Bridge) ConnectFakePlugin() {
	b.t.Helper()
	stream, err := b.PluginClient().WatchAccounts(b.t.Context(),
		connect.NewRequest(&clouddriverv1.WatchAccountsRequest{}))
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

// StartFakePlugin simulates the plugin in a Clouddriver whose configuration contains the given accounts. Their
// cluster is the zero fakeplugin.Cluster.
func (b *Bridge) StartFakePlugin(accounts ...map[string]any) {
	b.t.Helper()
	b.StartFakePluginWithCredentials(nil, accounts...)
}

// StartFakePluginWithCredentials is like StartFakePlugin, but also reports the credentials that the definitions
// reference.
func (b *Bridge) StartFakePluginWithCredentials(credentials []*clouddriverv1.Credentials, accounts ...map[string]any) {
	b.t.Helper()
	b.RunFakePlugin(fakeplugin.Options{Configured: accounts, Credentials: credentials})
}

// RunFakePlugin connects a fake plugin to the bridge until the test ends.
func (b *Bridge) RunFakePlugin(opts fakeplugin.Options) *fakeplugin.Plugin {
	b.t.Helper()
	opts.Address = b.Config.Plugin.Address
	opts.SecretFile = b.Config.Plugin.SecretFile
	return fakeplugin.Start(b.t, opts)
}
