package agent_test

import (
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/proto/cats"
	agentv1 "github.com/fairlead/fairlead/proto/gen/fairlead/agent/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// rejectingBridge is a fake bridge that rejects every account. It sends its checks once the agent has declared the
// cluster's UID.
type rejectingBridge struct {
	fakeBridge

	checks  []*linkv1.HandoverCheck
	results chan *linkv1.HandoverCheckResult
}

func hasClusterUID(account *linkv1.Account) bool {
	return slices.ContainsFunc(account.GetCluster(), func(id string) bool { return strings.HasPrefix(id, "uid:") })
}

func (b *rejectingBridge) Session(stream agentv1.AgentService_SessionServer) error {
	send := func(f *linkv1.SessionDown) { _ = stream.Send(f) }
	unsent := b.checks
	for {
		frame, err := stream.Recv()
		if err != nil || frame.GetGoodbye() != nil {
			return err
		}
		if frame.GetHello() != nil {
			send(&linkv1.SessionDown{Frame: &linkv1.SessionDown_Welcome{Welcome: &linkv1.Welcome{
				Capability: uint32(link.Current), MaximumFrameBytes: link.MaxFrameBytes,
				CatsFormat: cats.Format, SessionSecret: "secret",
				HeartbeatIntervalMs: 15_000, SilenceMs: 600_000, InventoryCredit: 1 << 20, MaximumBodyBytes: 1 << 20,
				AcceptsProblemReports: true}}})
		}
		if frame.GetProblemReport() != nil {
			response := &linkv1.ServedElsewhere{Accounts: map[string]bool{"acct": false}}
			send(&linkv1.SessionDown{Frame: &linkv1.SessionDown_ServedElsewhere{ServedElsewhere: response}})
		}
		if result := frame.GetHandoverCheckResult(); result != nil {
			b.results <- result
		}

		accounts := slices.Concat(frame.GetHello().GetAccounts(), frame.GetAccounts().GetAccounts())
		for _, account := range accounts {
			verdict := &linkv1.AccountVerdict{Account: account.GetName(), Reason: "a built-in account has the name"}
			send(&linkv1.SessionDown{Frame: &linkv1.SessionDown_Verdict{Verdict: verdict}})
		}
		if slices.ContainsFunc(accounts, hasClusterUID) {
			for _, check := range unsent {
				send(&linkv1.SessionDown{Frame: &linkv1.SessionDown_HandoverCheck{HandoverCheck: check}})
			}
			unsent = nil
		}
	}
}

func inlineKubeconfig(t *testing.T, path string, edit func(*clientcmdapi.AuthInfo)) []byte {
	kubeconfig, err := clientcmd.LoadFromFile(path)
	must.NoError(t, err)
	must.NoError(t, clientcmdapi.FlattenConfig(kubeconfig))
	for _, user := range kubeconfig.AuthInfos {
		edit(user)
	}
	content, err := clientcmd.Write(*kubeconfig)
	must.NoError(t, err)
	return content
}

func TestAgent_RunsHandoverChecksAndStaysReadyWhileRejected(t *testing.T) {
	t.Parallel()
	p, kubeconfig := newClusterFixture(t, "handover")
	p.create("deployments", deploymentManifest("web", 1))
	inline := inlineKubeconfig(t, kubeconfig, func(*clientcmdapi.AuthInfo) {})
	withFile := inlineKubeconfig(t, kubeconfig, func(user *clientcmdapi.AuthInfo) { user.TokenFile = kubeconfig })
	type testCase struct {
		account, definition        string
		kubeconfig                 []byte
		wantNamespace, wantProblem string
	}
	cases := append(slices.Repeat([]testCase{{account: "acct", wantNamespace: "default"}}, 8),
		testCase{account: "dynamic", definition: `{"defaultNamespace":"a"}`, kubeconfig: inline, wantNamespace: "a"},
		testCase{account: "dynamic", wantProblem: "not in the agent configuration"},
		testCase{account: "acct", definition: "{}", kubeconfig: inline, wantProblem: "already defined"},
		testCase{account: "dynamic", definition: "{}", kubeconfig: withFile, wantProblem: "tokenFile"},
		testCase{account: "dynamic", definition: `{"defaultNamespace":"A"}`, kubeconfig: inline, wantProblem: "valid"},
	)
	bridge := &rejectingBridge{results: make(chan *linkv1.HandoverCheckResult, len(cases))}
	for i, c := range cases {
		check := &linkv1.HandoverCheck{Account: c.account, Id: uint64(i), TimeoutMs: 60_000,
			Access: []*linkv1.Access{{Verb: "get", Resource: "pods/log"}},
			Resources: []*linkv1.DeployedResource{
				{Group: "apps", Version: "v1", Resource: "deployments", Namespace: p.namespace, Name: "web"}}}
		if c.kubeconfig != nil {
			check.Assign = &linkv1.Assign{Account: c.account, Definition: []byte(c.definition),
				Kubeconfig: c.kubeconfig}
		}
		bridge.checks = append(bridge.checks, check)
	}

	_, log := p.startAgent(t, kubeconfig, bridge)

	for range cases {
		result := must.Receive(t, 2*time.Minute, "a result", bridge.results)
		c := cases[result.GetId()]
		if c.wantProblem != "" {
			if !strings.Contains(result.GetProblem(), c.wantProblem) {
				t.Errorf("got %v, want a problem with %q", result, c.wantProblem)
			}
			continue
		}
		if d := result.GetDeclaration(); !hasClusterUID(d) || d.GetDefaultNamespace() != c.wantNamespace {
			t.Fatalf("got %v, want the cluster's UID and the default namespace %q", result, c.wantNamespace)
		}
		if len(result.GetDenied()) > 0 || result.GetDryRuns()[0].GetState() != linkv1.DryRunResult_STATE_PASSED {
			t.Errorf("got %v, want a pass", result)
		}
	}

	address := regexp.MustCompile(`msg=listening .*address=(\S+)`).FindStringSubmatch(log.String())[1]
	for _, probe := range []string{"/livez", "/readyz"} {
		must.Eventually(t, time.Minute, probe+" succeeds", func() bool {
			request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+address+probe, nil)
			must.NoError(t, err)
			request.Close = true
			response, err := http.DefaultClient.Do(request)
			must.NoError(t, err)
			must.NoError(t, response.Body.Close())
			return response.StatusCode == http.StatusOK
		})
	}
}
