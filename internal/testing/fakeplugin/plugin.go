// Package fakeplugin fakes the plugin of a Clouddriver with built-in accounts. It reports their definitions and
// settings, confirms their owners as the bridge's account list changes, and responds to inspections.
package fakeplugin

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/testing/must"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	"github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1/clouddriverv1connect"
)

const callInterval = 100 * time.Millisecond

// Options configures a Plugin.
type Options struct {
	// Address and SecretFile are the bridge's plugin.address and plugin.secretFile.
	Address, SecretFile string
	// Replica defaults to "fake".
	Replica string
	// Configured and Stored are the ManagedAccounts in Clouddriver's configuration and in its account storage.
	// Clouddriver's defaults apply, such as "metrics: true". The test must write the rows of stored accounts itself.
	Configured, Stored []map[string]any
	// Credentials are the credentials that the definitions reference.
	Credentials []*clouddriverv1.Credentials
	// Inspect responds to inspections. It defaults to Cluster{}.Inspect. See also Kubectl.
	Inspect func(*clouddriverv1.Inspection) *clouddriverv1.InspectionResult
}

// Plugin is a fake plugin. It reconnects after a restart of its bridge.
type Plugin struct {
	opts       Options
	client     clouddriverv1connect.ClouddriverServiceClient
	configured []*structpb.Struct
	builtIn    []*clouddriverv1.BuiltInAccount
	cancel     context.CancelFunc
	workers    sync.WaitGroup

	// mu guards the fields below.
	mu sync.Mutex
	// latestList is the bridge's last complete list. heldList, if set, is the list that stays loaded instead.
	latestList, heldList *clouddriverv1.WatchAccountsResponse
	lastReport           *clouddriverv1.ReportBuiltInAccountsRequest
	digest               string
	// returning lists the accounts whose polls the bridge has asked for, and pollResult is their result.
	returning  []string
	pollResult clouddriverv1.Polls_Result
}

// Start runs a fake plugin until the test ends. It returns after the bridge has stored the first report.
func Start(t testing.TB, opts Options) *Plugin {
	t.Helper()
	opts.Replica = cmp.Or(opts.Replica, "fake")
	if opts.Inspect == nil {
		opts.Inspect = Cluster{}.Inspect
	}
	ctx, cancel := context.WithCancel(context.Background())
	p := &Plugin{opts: opts, cancel: cancel, client: NewClient("http://"+opts.Address, opts.SecretFile)}
	p.pollResult = clouddriverv1.Polls_RESULT_SUCCEEDED
	t.Cleanup(p.Stop)
	for _, account := range opts.Configured {
		p.configured = append(p.configured, toStruct(t, account))
	}
	for _, account := range slices.Concat(opts.Stored, opts.Configured) {
		p.builtIn = append(p.builtIn, toBuiltInAccount(t, account))
	}

	for _, call := range []func(context.Context){p.watchAccounts, p.reportOwners, p.serveInspections} {
		p.workers.Go(func() {
			for ctx.Err() == nil {
				call(ctx)
				_ = backoff.Sleep(ctx, callInterval) // The loop checks ctx.
			}
		})
	}
	must.Eventually(t, time.Minute, "the fake plugin has reported", func() bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		return p.lastReport != nil
	})
	return p
}

// Stop simulates a Clouddriver that has stopped.
func (p *Plugin) Stop() {
	p.cancel()
	p.workers.Wait()
}

// PauseReloads keeps the current owners until resume is called.
func (p *Plugin) PauseReloads() (resume func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.heldList = p.latestList
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.heldList = nil
	}
}

func toStruct(t testing.TB, fields map[string]any) *structpb.Struct {
	t.Helper()
	message, err := structpb.NewStruct(fields)
	must.NoError(t, err)
	return message
}

func toBuiltInAccount(t testing.TB, account map[string]any) *clouddriverv1.BuiltInAccount {
	t.Helper()
	fields := map[string]any{"metrics": true, "cache": map[string]any{}}
	maps.Copy(fields, account)
	fields["kubeconfigContents"] = nil
	properties := toStruct(t, fields)
	for _, resource := range properties.GetFields()["customResources"].GetListValue().GetValues() {
		if entry := resource.GetStructValue().GetFields(); entry["namespaced"] == nil {
			entry["namespaced"] = structpb.NewBoolValue(true)
		}
	}
	return &clouddriverv1.BuiltInAccount{Name: properties.GetFields()["name"].GetStringValue(), Provider: "kubernetes",
		Access: properties, Properties: properties}
}

func (p *Plugin) watchAccounts(ctx context.Context) {
	stream, err := p.client.WatchAccounts(ctx, connect.NewRequest(&clouddriverv1.WatchAccountsRequest{}))
	if err != nil {
		return
	}
	defer stream.Close()

	report := &clouddriverv1.ReportAccountsRequest{Accounts: p.configured, Credentials: p.opts.Credentials}
	for stream.Receive() {
		list := stream.Msg()
		if list.GetComplete() {
			p.mu.Lock()
			p.latestList = list
			p.mu.Unlock()
		}
		if survey := list.GetCapture().GetSurvey(); survey > report.GetSurvey() {
			report.Survey = survey
			// Ignore errors, because the bridge reports a missing response itself.
			_, _ = p.client.ReportAccounts(ctx, connect.NewRequest(report))
		}
	}
}

func (p *Plugin) reportOwners(ctx context.Context) {
	p.mu.Lock()
	list := cmp.Or(p.heldList, p.latestList)
	lastReport := p.lastReport
	returning := p.returning
	pollResult := p.pollResult
	renewal := &clouddriverv1.RenewBuiltInReportRequest{Replica: p.opts.Replica, Digest: p.digest}
	p.mu.Unlock()
	if list == nil {
		return
	}

	report := &clouddriverv1.ReportBuiltInAccountsRequest{Replica: p.opts.Replica, Host: p.opts.Replica}
	report.ReportsPolls = true
	for _, account := range p.builtIn {
		account = proto.CloneOf(account)
		account.Owner = findOwner(list, account.GetName())
		if slices.Contains(returning, account.GetName()) {
			agent := account.GetName() + "/KubernetesCoreCachingAgent[1/1]"
			account.Polls = &clouddriverv1.Polls{Results: map[string]clouddriverv1.Polls_Result{agent: pollResult}}
		}
		report.Accounts = append(report.Accounts, account)
	}
	if proto.Equal(report, lastReport) {
		response, err := p.client.RenewBuiltInReport(ctx, connect.NewRequest(renewal))
		if err != nil {
			return
		}
		if response.Msg.GetRenewed() {
			p.mu.Lock()
			defer p.mu.Unlock()
			p.returning = response.Msg.GetReturning()
			return
		}
	}

	response, err := p.client.ReportBuiltInAccounts(ctx, connect.NewRequest(report))
	if err != nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lastReport = report
	p.digest = response.Msg.GetDigest()
	p.returning = response.Msg.GetReturning()
}

// SetPollResult sets the result that the plugin reports for the polls of returning accounts. The default is success.
func (p *Plugin) SetPollResult(result clouddriverv1.Polls_Result) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.pollResult = result
}

// findOwner applies the rules of AccountSource.java.
func findOwner(list *clouddriverv1.WatchAccountsResponse, name string) clouddriverv1.BuiltInAccount_Owner {
	replaces := func(a *clouddriverv1.Account) bool { return a.GetName() == name && !a.GetTentative() }
	if slices.ContainsFunc(list.GetAccounts(), replaces) {
		return clouddriverv1.BuiltInAccount_OWNER_AGENT
	}
	if slices.Contains(list.GetCapture().GetNames(), name) {
		return clouddriverv1.BuiltInAccount_OWNER_UNSPECIFIED
	}
	return clouddriverv1.BuiltInAccount_OWNER_BUILT_IN
}

func (p *Plugin) serveInspections(ctx context.Context) {
	for {
		next, err := p.client.ClaimInspection(ctx, connect.NewRequest(&clouddriverv1.ClaimInspectionRequest{}))
		if err != nil || next.Msg.GetInspection() == nil {
			return
		}
		result := p.opts.Inspect(next.Msg.GetInspection())
		result.Id = next.Msg.GetInspection().GetId()
		// Ignore errors, because the bridge reports a missing result itself.
		_, _ = p.client.ReportInspection(ctx, connect.NewRequest(result))
	}
}

// NewClient returns a client that calls the plugin endpoint at baseURL as the plugin does.
func NewClient(baseURL, secretFile string) clouddriverv1connect.ClouddriverServiceClient {
	return clouddriverv1connect.NewClouddriverServiceClient(secretClient{secretFile}, baseURL, connect.WithProtoJSON())
}

// secretClient authenticates each request with the current shared secret, and leaves no idle connection.
type secretClient struct{ secretFile string }

func (c secretClient) Do(request *http.Request) (*http.Response, error) {
	secret, err := os.ReadFile(c.secretFile)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(secret)))
	request.Close = true
	return http.DefaultClient.Do(request)
}
