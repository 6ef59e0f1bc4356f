package fleet

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/internal/cloud"
	"github.com/fairlead/fairlead/agent/internal/cluster"
	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/agent/internal/execute"
	"github.com/fairlead/fairlead/internal/limits"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

func TestFleet_DropDoesNotRestoreOldConfig(t *testing.T) {
	t.Parallel()
	p := newFixture(t)
	writeThreeKubeconfigs(p)
	p.writeFile("armory-agent.yml", `kubernetes: {accounts: [{name: a, kubeconfigFile: DIR/a.kubeconfig}]}`)
	p.start()
	p.fleet.mu.Lock()
	p.fleet.dynamicAccounts = map[string]config.Account{"given": {Name: "given"}}
	p.fleet.mu.Unlock()
	p.eventually("the fleet runs", func() bool {
		p.fleet.mu.Lock()
		defer p.fleet.mu.Unlock()
		return p.fleet.runCtx != nil
	})

	// A new configuration is being applied while the bridge withdraws its account.
	p.fleet.applyMu.Lock()
	dropped := make(chan struct{})
	go func() { defer close(dropped); p.fleet.Drop("given") }()
	p.eventually("the account is dropped", func() bool {
		p.fleet.mu.Lock()
		defer p.fleet.mu.Unlock()
		return len(p.fleet.dynamicAccounts) == 0
	})
	p.writeFile("armory-agent.yml",
		`kubernetes: {accounts: [{name: a, kubeconfigFile: DIR/a.kubeconfig}, {name: b, kubeconfigFile: DIR/b.kubeconfig}]}`)
	newest := p.loadConfig()
	p.fleet.reconcile(t.Context(), newest)
	p.fleet.applyMu.Unlock()
	<-dropped

	p.fleet.mu.Lock()
	defer p.fleet.mu.Unlock()
	if p.fleet.cfg != newest || p.fleet.accounts["b"] == nil {
		t.Error("the previous configuration was restored")
	}
	if len(p.fleet.pendingRemovals) > 0 {
		t.Errorf("removed: %v", p.fleet.pendingRemovals)
	}
}

func TestDynamicAccount_RejectsNullDefinition(t *testing.T) {
	if _, err := config.ParseDynamicAccount(&linkv1.Assign{Account: "a", Definition: []byte("null")}); err == nil {
		t.Error("a null definition was accepted")
	}
}

func TestFleet_EnforcesDynamicAccountLimit(t *testing.T) {
	f := &Fleet{dynamicAccounts: make(map[string]config.Account)}
	for i := range limits.AssignedAccounts {
		f.dynamicAccounts[fmt.Sprint("given-", i)] = config.Account{}
	}
	for i := range 10 * limits.AssignedAccounts {
		err := f.addDynamicAccount(t.Context(), &linkv1.Assign{Account: fmt.Sprint("more-", i), Revision: 1})
		if err == nil || !strings.Contains(err.Error(), "this agent has reached its limit of 5000 dynamic accounts") {
			t.Fatalf("account %d: %v", i, err)
		}
	}
}

// newDynamicFleet returns a fleet with the given dynamic accounts, and a kubeconfig for a fake API server.
func newDynamicFleet(t *testing.T, accounts map[string]config.Account) (*Fleet, []byte) {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, `{"kind":"APIVersions","versions":["v1"]}`)
	}))
	t.Cleanup(server.Close)
	p := newFixture(t)
	p.writeKubeconfig("kubeconfig", server.URL, "token")
	kubeconfig, err := os.ReadFile(p.path("kubeconfig"))
	if err != nil {
		t.Fatal(err)
	}
	return &Fleet{log: slog.New(slog.DiscardHandler), cloudClient: cloud.New(nil),
		sharedClusterState: cluster.NewSharedState(),
		schemaCache:        execute.NewSchemaCache(), changed: make(chan struct{}, 1),
		accounts: map[string]*managedAccount{},
		cfg:      &config.Config{}, dynamicAccounts: accounts, latestRevisions: map[string]uint64{},
		probeSlots: make(chan struct{}, maxConcurrentProbes)}, kubeconfig
}

func TestFleet_AcceptsNewRevisionAtLimit(t *testing.T) {
	t.Parallel()
	accounts := map[string]config.Account{}
	for i := range limits.AssignedAccounts {
		name := fmt.Sprint("given-", i)
		accounts[name] = config.Account{Name: name, Revision: 1}
	}
	f, kubeconfig := newDynamicFleet(t, accounts)
	f.latestRevisions["given-7"] = 2
	err := f.addDynamicAccount(t.Context(), &linkv1.Assign{Account: "given-7", Revision: 2, Definition: []byte("{}"),
		Kubeconfig: kubeconfig})
	if err != nil || f.dynamicAccounts["given-7"].Revision != 2 || len(f.dynamicAccounts) != limits.AssignedAccounts {
		t.Errorf("revision %d of %d accounts, %v", f.dynamicAccounts["given-7"].Revision, len(f.dynamicAccounts), err)
	}
}

func TestFleet_SkipsProbeForServedRevision(t *testing.T) {
	t.Parallel()
	f, kubeconfig := newDynamicFleet(t, map[string]config.Account{})
	assign := &linkv1.Assign{Account: "a", Revision: 3, Definition: []byte("{}"), Kubeconfig: kubeconfig}
	f.latestRevisions["a"] = 3
	if err := f.addDynamicAccount(t.Context(), assign); err != nil || f.accounts["a"].sessionAccount == nil {
		t.Fatal("the account is not served:", err)
	}
	f.probeSlots = nil // A probe would now block forever.
	if err := f.addDynamicAccount(t.Context(), assign); err != nil {
		t.Error(err)
	}
}

func TestFleet_RejectsOversizedDeclarations(t *testing.T) {
	t.Parallel()
	large := strings.Repeat("e", 1_000_000) // Sixteen accounts of this size fit.
	accounts := map[string]config.Account{}
	for i := range 16 {
		name := fmt.Sprint("given-", i)
		accounts[name] = config.Account{Name: name, Revision: 1, Environment: large}
	}
	f, kubeconfig := newDynamicFleet(t, accounts)
	for name, fits := range map[string]bool{"given-7": true, "one-more": false} {
		f.latestRevisions[name] = 2
		err := f.addDynamicAccount(t.Context(), &linkv1.Assign{Account: name, Revision: 2, Kubeconfig: kubeconfig,
			Definition: fmt.Appendf(nil, `{"environment": %q}`, large)})
		limit := fmt.Sprintf("exceed the limit of %d bytes", link.MaxDeclaredBytes)
		if fits && err != nil || !fits && (err == nil || !strings.Contains(err.Error(), limit)) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if len(f.dynamicAccounts) != 16 || f.dynamicAccounts["given-7"].Revision != 2 {
		t.Errorf("%d accounts, revision %d", len(f.dynamicAccounts), f.dynamicAccounts["given-7"].Revision)
	}
}

func TestFleet_RejectsAssignmentsIfDynamicAccountsAreDisabled(t *testing.T) {
	t.Parallel()
	for name, settings := range map[string]string{
		"top level":   "dynamicAccountsEnabled: false",
		"clouddriver": "clouddriver: {dynamicAccountsEnabled: false}",
		"conflicting": "dynamicAccountsEnabled: true\nclouddriver: {dynamicAccountsEnabled: false}",
	} {
		t.Run(name, func(t *testing.T) {
			p := newFixture(t)
			p.writeFile("armory-agent.yml", settings)
			f := &Fleet{cfg: p.loadConfig()}

			// An older bridge sends both, regardless of the setting.
			assign := &linkv1.Assign{Account: "edge-9", Revision: 1, Definition: []byte("null")}
			if err := f.addDynamicAccount(t.Context(), assign); !errors.Is(err, errDynamicAccountsDisabled) {
				t.Errorf("got %v for an assignment", err)
			}
			_, err := f.CheckHandover(t.Context(), &linkv1.HandoverCheck{Account: "edge-9", Assign: assign})
			if !errors.Is(err, errDynamicAccountsDisabled) {
				t.Errorf("got %v for a handover check", err)
			}
		})
	}
}
