package bridge_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// fakeClusters handles the operations of one agent's accounts in memory.
type fakeClusters struct {
	// reject returns the API server's error for an apply, or nil to accept it.
	reject func(account, name string, dryRun bool) *linkv1.Failure

	mu        sync.Mutex
	manifests map[string]string // by account and resource name
	writes    []string
}

func (f *fakeClusters) connect(t *testing.T, b *bridgetest.Bridge, accounts ...string) {
	t.Helper()
	f.manifests = map[string]string{}
	connectFakeAgent(t, b, f.handle, accounts...)
}

// connectFakeAgent starts an agent in zone "eu" whose accounts have the label env=prod, and waits until they are
// connected.
func connectFakeAgent(t *testing.T, b *bridgetest.Bridge, handle func(*linkv1.Start) (string, *linkv1.Failure),
	accounts ...string) *bridgetest.Agent {
	t.Helper()
	hello := bridgetest.NewHello("agent-"+accounts[0], accounts...)
	hello.Agent.Zone = "eu"
	for _, account := range hello.GetAccounts() {
		account.Labels = map[string]string{"env": "prod"}
	}
	agent := b.ConnectAgent(hello)
	agent.HandleOperations(handle)
	b.WaitFor("the accounts are connected", func() bool {
		var list adminv1.ListAccountsResponse
		callAdmin(t, b, "ListAccounts", "{}", &list)
		connected := 0
		for _, account := range list.GetAccounts() {
			if slices.Contains(accounts, account.GetName()) && account.GetState() == "connected" {
				connected++
			}
		}
		return connected == len(accounts)
	})
	return agent
}

func (f *fakeClusters) handle(start *linkv1.Start) (string, *linkv1.Failure) {
	f.mu.Lock()
	defer f.mu.Unlock()
	account, op := start.GetAccount(), start.GetOperation()
	dryRun := op.GetRehearsal() != nil
	if dryRun {
		op = op.GetRehearsal().GetOperation()
	}
	switch {
	case op.GetGet() != nil:
		if manifest, found := f.manifests[account+"/"+op.GetGet().GetName()]; found {
			return withObservedGeneration(manifest), nil
		}
		return "", &linkv1.Failure{Cause: linkv1.Failure_CAUSE_SERVER, Reason: "NotFound", Code: 404,
			Message: fmt.Sprintf("%q not found", op.GetGet().GetName())}
	case op.GetList() != nil:
		return `{"kind":"List","items":[]}`, nil
	case op.GetApply() != nil:
		manifest := strings.TrimSpace(string(op.GetApply().GetManifests()))
		var resource struct{ Metadata struct{ Name string } }
		if err := json.Unmarshal([]byte(manifest), &resource); err != nil {
			return "", &linkv1.Failure{Cause: linkv1.Failure_CAUSE_CLIENT, Message: err.Error()}
		}
		if f.reject != nil {
			if failure := f.reject(account, resource.Metadata.Name, dryRun); failure != nil {
				return "", failure
			}
		}
		if !dryRun {
			f.manifests[account+"/"+resource.Metadata.Name] = manifest
			f.writes = append(f.writes, "apply "+manifest)
		}
		return manifest, nil
	case op.GetScale() != nil && !dryRun:
		f.writes = append(f.writes, fmt.Sprintf("scale %s to %d", op.GetScale().GetName(), op.GetScale().GetReplicas()))
	}
	return "", nil
}

// withObservedGeneration returns a manifest as a live object. A workload without replicas is then healthy.
func withObservedGeneration(manifest string) string {
	manifest = strings.Replace(manifest, `"metadata":{`, `"metadata":{"generation":1,`, 1)
	return strings.TrimSuffix(manifest, "}") + `,"status":{"observedGeneration":1}}`
}

// sortedWrites returns the applies and scales so far, sorted.
func (f *fakeClusters) sortedWrites() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Sorted(slices.Values(f.writes))
}
