package fleet

import (
	"context"
	"encoding/json"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil/promlint"
	"go.uber.org/goleak"

	"github.com/fairlead/fairlead/agent/internal/cloud"
	"github.com/fairlead/fairlead/agent/internal/cluster"
	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/agent/internal/execute"
	"github.com/fairlead/fairlead/agent/internal/session"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// TestMain checks for leaked goroutines, ignoring those of idle HTTP connections.
func TestMain(m *testing.M) {
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("internal/poll.runtime_pollWait"),
		goleak.IgnoreAnyFunction("net/http.(*persistConn).writeLoop"))
}

// fixture holds an agent's configuration directory, and acts as a fake Session that records the fleet's updates.
type fixture struct {
	t     *testing.T
	dir   string
	fleet *Fleet
	level *slog.LevelVar
	// env is the agent's environment. It must not change after start.
	env map[string]string

	mu               sync.Mutex
	served           map[string]session.Account
	removed          []string
	setAccountsCalls int
}

// waitTimeout limits how long a test waits for a condition.
const waitTimeout = 2 * time.Minute

func newFixture(t *testing.T) *fixture {
	t.Helper()
	return &fixture{
		t: t, dir: t.TempDir(), served: map[string]session.Account{}, level: &slog.LevelVar{},
		env: map[string]string{"FAIRLEAD_TOKEN": "token"},
	}
}

func (p *fixture) path(name string) string { return filepath.Join(p.dir, name) }

// writeFile replaces a file atomically, and expands DIR in its content.
func (p *fixture) writeFile(name, content string) {
	p.t.Helper()
	part := p.path(name) + ".part"
	content = strings.ReplaceAll(content, " DIR/", " "+p.dir+"/") // A random token or certificate can contain DIR.
	if err := os.WriteFile(part, []byte(content), 0o600); err != nil {
		p.t.Fatal(err)
	}
	if err := os.Rename(part, p.path(name)); err != nil {
		p.t.Fatal(err)
	}
}

// writeKubeconfig writes a kubeconfig with the given server and token.
func (p *fixture) writeKubeconfig(name, server, token string) {
	p.t.Helper()
	content, err := json.Marshal(map[string]any{
		"apiVersion": "v1", "kind": "Config", "current-context": "c",
		"clusters": []any{map[string]any{"name": "c", "cluster": map[string]any{"server": server}}},
		"users":    []any{map[string]any{"name": "u", "user": map[string]any{"token": token}}},
		"contexts": []any{map[string]any{"name": "c", "context": map[string]any{"cluster": "c", "user": "u"}}},
	})
	if err != nil {
		p.t.Fatal(err)
	}
	p.writeFile(name, string(content))
}

func (p *fixture) configOptions() config.Options {
	return config.Options{File: p.path("armory-agent.yml"), Getenv: func(name string) string { return p.env[name] }}
}

func (p *fixture) loadConfig() *config.Config {
	p.t.Helper()
	cfg, err := config.Load(p.configOptions())
	if err != nil {
		p.t.Fatal(err)
	}
	return cfg
}

// start creates a fleet from armory-agent.yml, and runs it with a reloader until the test ends.
func (p *fixture) start() *Reloader {
	p.t.Helper()
	cfg := p.loadConfig()
	log := slog.New(slog.DiscardHandler)
	p.fleet = &Fleet{log: log, cloudClient: cloud.New(nil), sharedClusterState: cluster.NewSharedState(),
		schemaCache: execute.NewSchemaCache(),
		changed:     make(chan struct{}, 1), settings: sharedSettingsFrom(cfg), accounts: map[string]*managedAccount{}}
	p.fleet.applyConfig(p.t.Context(), cfg)
	_ = p.SetAccounts(p.fleet.takeSessionUpdate())
	r := NewReloader(cfg, p.fleet, ReloadOptions{ConfigOptions: p.configOptions(), LogLevel: p.level, Log: log,
		IsConnected: func() bool { return true }})
	ctx, stop := context.WithCancel(context.WithoutCancel(p.t.Context()))
	var wg sync.WaitGroup
	wg.Go(func() { _ = p.fleet.Run(ctx, p) })
	wg.Go(func() { _ = r.Run(ctx) })
	p.t.Cleanup(func() { stop(); wg.Wait() })
	return r
}

// SetAccounts implements Session.
func (p *fixture) SetAccounts(served []session.Account, removed []string) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.served = map[string]session.Account{}
	for _, a := range served {
		p.served[a.Declaration.GetName()] = a
	}
	p.removed = append(p.removed, removed...)
	p.setAccountsCalls++
	return nil
}

// RejectAssignment implements Session.
func (*fixture) RejectAssignment(*linkv1.Assigned) {}

// records returns each account's inventory. A different pointer means that the account was restarted.
func (p *fixture) records() map[string]*cats.Inventory {
	p.mu.Lock()
	defer p.mu.Unlock()
	all := map[string]*cats.Inventory{}
	for name, a := range p.served {
		all[name] = a.Inventory
	}
	return all
}

func (p *fixture) eventually(what string, condition func() bool) {
	p.t.Helper()
	must.Eventually(p.t, waitTimeout, what, condition)
}

func sortedNames(served map[string]*cats.Inventory) []string { return slices.Sorted(maps.Keys(served)) }

func writeThreeKubeconfigs(p *fixture) {
	for _, name := range []string{"a", "b", "c"} {
		p.writeKubeconfig(name+".kubeconfig", "https://"+name+".example.com", "token")
	}
}

func TestReloader_RestartsOnlyChangedAccounts(t *testing.T) {
	t.Parallel()
	p := newFixture(t)
	writeThreeKubeconfigs(p)
	p.writeFile("armory-agent.yml",
		`kubernetes: {accounts: [{name: a, kubeconfigFile: DIR/a.kubeconfig}, {name: b, kubeconfigFile: DIR/b.kubeconfig}, {name: c, kubeconfigFile: DIR/c.kubeconfig}]}`)
	r := p.start()
	before := p.records()
	if diff := cmp.Diff([]string{"a", "b", "c"}, sortedNames(before)); diff != "" {
		t.Fatal(diff)
	}
	p.writeFile("armory-agent.yml", `# another order, another style
logging: {level: debug}
kubernetes:
  accounts:
  - {name: c, kubeconfigFile: DIR/c.kubeconfig, namespaces: [x]}
  - {name: a, kubeconfigFile: DIR/a.kubeconfig}
  - {name: b, kubeconfigFile: DIR/b.kubeconfig, permissions: {READ: [ops]}}
`)
	p.eventually("c is restarted", func() bool { return p.records()["c"] != before["c"] })
	after := p.records()
	if after["a"] != before["a"] || after["b"] != before["b"] {
		t.Error("accounts that did not change, or declare something else, were restarted")
	}
	p.mu.Lock()
	if roles := p.served["b"].Declaration.GetPermissions()["READ"].GetRoles(); !cmp.Equal(roles, []string{"ops"}) {
		t.Errorf("b declares %v", roles)
	}
	p.mu.Unlock()
	if p.level.Level() != slog.LevelDebug {
		t.Error("the log's level is", p.level.Level())
	}
	if state := r.Status(); state.Problem != "" || len(state.SectionsNeedingRestart) > 0 {
		t.Errorf("%+v", state)
	}
	p.writeFile("armory-agent.yml", `kubernetes: {accounts: [{name: a, kubeconfigFile: DIR/a.kubeconfig}]}`)
	p.eventually("b and c are removed", func() bool { return len(p.records()) == 1 })
	if slices.Sort(p.removed); !cmp.Equal(p.removed, []string{"b", "c"}) {
		t.Error("removed", p.removed)
	}
}

func TestReloader_KeepsPreviousConfigOnError(t *testing.T) {
	t.Parallel()
	p := newFixture(t)
	writeThreeKubeconfigs(p)
	good := `kubernetes: {accounts: [{name: a, kubeconfigFile: DIR/a.kubeconfig}, {name: b, kubeconfigFile: DIR/b.kubeconfig}]}`
	p.writeFile("armory-agent.yml", good)
	r := p.start()
	before := p.records()
	for content, want := range map[string]string{
		"kubernetes: {accounts: [{name: a, kube": "invalid YAML",
		"kubernets: {}":                          "did you mean kubernetes?",
		"":                                       "kubernetes.accounts is missing",
		"kubernetes:\n  accounts:\n":             "kubernetes.accounts is missing",
		"clouddriver: {grpc: nonsense}\n" + good: "clouddriver.grpc",
		"logging: {level: loud}\nkubernetes: null": "logging.level",
	} {
		p.writeFile("armory-agent.yml", content)
		p.eventually("the configuration is rejected: "+want, func() bool {
			return strings.Contains(r.Status().Problem, want)
		})
		if diff := cmp.Diff(sortedNames(before), sortedNames(p.records())); diff != "" || len(p.removed) > 0 {
			t.Errorf("%q\n%s removed %v", content, diff, p.removed)
		}
	}
	metrics := prometheus.NewRegistry()
	metrics.MustRegister(r.configCollectors(p.fleet.statuses)...)
	families, err := metrics.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		if f.GetName() == "fairlead_agent_config_valid" && f.GetMetric()[0].GetGauge().GetValue() != 0 {
			t.Error("the metric reports a valid configuration")
		}
	}
	if problems, err := promlint.NewWithMetricFamilies(families).Lint(); err != nil || len(problems) > 0 {
		t.Error(problems, err)
	}
	if err := os.Remove(p.path("armory-agent.yml")); err != nil {
		t.Fatal(err)
	}
	p.eventually("the missing file is reported", func() bool {
		return strings.Contains(r.Status().Problem, "no such file")
	})

	// An account with an invalid entry is unchanged, while the other accounts are updated.
	p.writeFile("armory-agent.yml",
		`kubernetes: {accounts: [{name: a, kubeconfigFile: DIR/a.kubeconfig, permissions: {READ: []}}, {name: b, kubeconfigFile: DIR/b.kubeconfig, namespaces: [x]}]}`)
	p.eventually("b is restarted", func() bool { return p.records()["b"] != before["b"] })
	if p.records()["a"] != before["a"] || len(p.removed) > 0 {
		t.Error("the account with an invalid entry changed")
	}
	// Reloading a partly rejected configuration does not update the session again.
	p.mu.Lock()
	calls := p.setAccountsCalls
	p.mu.Unlock()
	r.reload(t.Context(), false)
	p.fleet.notifyChanged()
	p.eventually("the fleet has handled the notification", func() bool { return len(p.fleet.changed) == 0 })
	p.mu.Lock()
	if p.setAccountsCalls != calls {
		t.Errorf("SetAccounts was called %d times, want %d", p.setAccountsCalls, calls)
	}
	p.mu.Unlock()
	if all := p.fleet.statuses(); !strings.Contains(all[0].problem, "the account's configuration was not applied") ||
		all[0].stateLabel() != "troubled" || all[1].stateLabel() != "served" {
		t.Errorf("%+v", all)
	}
	p.writeFile("armory-agent.yml", "kubernetes: {accounts: []}")
	p.eventually("an explicit empty list removes all accounts", func() bool { return len(p.records()) == 0 })
}

func TestReloader_AppliesLastOfRapidChanges(t *testing.T) {
	t.Parallel()
	p := newFixture(t)
	writeThreeKubeconfigs(p)
	p.writeFile("armory-agent.yml", `kubernetes: {accounts: [{name: a, kubeconfigFile: DIR/a.kubeconfig}]}`)
	p.start()
	p.writeFile("armory-agent.yml",
		`kubernetes: {accounts: [{name: a, kubeconfigFile: DIR/a.kubeconfig}, {name: b, kubeconfigFile: DIR/b.kubeconfig}]}`)
	p.writeFile("armory-agent.yml",
		`kubernetes: {accounts: [{name: a, kubeconfigFile: DIR/a.kubeconfig}, {name: c, kubeconfigFile: DIR/c.kubeconfig}]}`)
	p.eventually("the last change is applied", func() bool { return cmp.Equal(sortedNames(p.records()), []string{"a", "c"}) })
	for _, name := range p.removed {
		if name != "b" {
			t.Error("removed", p.removed)
		}
	}
}

func TestReloader_DetectsConfigMapSwap(t *testing.T) {
	t.Parallel()
	p := newFixture(t)
	writeThreeKubeconfigs(p)
	// Mimic the kubelet: the file is a symlink into ..data, which is a symlink to a directory.
	publish := func(version, content string) {
		t.Helper()
		if err := os.Mkdir(p.path(version), 0o700); err != nil {
			t.Fatal(err)
		}
		p.writeFile(version+"/armory-agent.yml", content)
		if err := os.Symlink(version, p.path("..data_tmp")); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(p.path("..data_tmp"), p.path("..data")); err != nil {
			t.Fatal(err)
		}
	}
	publish("..1", `kubernetes: {accounts: [{name: a, kubeconfigFile: DIR/a.kubeconfig}]}`)
	if err := os.Symlink("..data/armory-agent.yml", p.path("armory-agent.yml")); err != nil {
		t.Fatal(err)
	}
	p.start()
	before := p.records()["a"]
	publish("..2", `kubernetes: {accounts: [{name: a, kubeconfigFile: DIR/a.kubeconfig}, {name: b, kubeconfigFile: DIR/b.kubeconfig}]}`)
	p.eventually("b is there", func() bool { return len(p.records()) == 2 })
	if p.records()["a"] != before {
		t.Error("a was restarted")
	}
}

func TestFleet_RestartsOnlyForNewAPIServer(t *testing.T) {
	t.Parallel()
	p := newFixture(t)
	writeThreeKubeconfigs(p)
	p.writeFile("armory-agent.yml",
		`kubernetes: {accounts: [{name: a, kubeconfigFile: DIR/a.kubeconfig}, {name: b, kubeconfigFile: DIR/b.kubeconfig}]}`)
	p.start()
	before := p.records()
	p.writeKubeconfig("a.kubeconfig", "https://a.example.com", "rotated")
	p.eventually("the token is rotated", func() bool {
		p.fleet.mu.Lock()
		defer p.fleet.mu.Unlock()
		access, _ := p.fleet.accounts["a"].credentialRefresher.Current()
		return access.RESTConfig.BearerToken == "rotated"
	})
	if p.records()["a"] != before["a"] {
		t.Error("another token restarted the account")
	}
	p.writeFile("a.kubeconfig", "nonsense")
	p.eventually("the account is troubled", func() bool { return p.fleet.statuses()[0].stateLabel() == "troubled" })
	if p.records()["a"] != before["a"] {
		t.Error("a broken kubeconfig restarted the account")
	}
	p.writeKubeconfig("a.kubeconfig", "https://other.example.com", "rotated")
	p.eventually("the account is restarted", func() bool { return p.records()["a"] != before["a"] })
	p.mu.Lock()
	if moved, unchanged := p.served["a"].Declaration, p.served["b"].Declaration; !cmp.Equal(moved.GetCluster(),
		[]string{"host:https://other.example.com"}) ||
		!cmp.Equal(moved.GetFormerCluster(), []string{"host:https://a.example.com"}) ||
		len(unchanged.GetFormerCluster()) > 0 {
		t.Errorf("the bridge cannot tell that the account was moved: %v, %v", moved, unchanged)
	}
	p.mu.Unlock()
	if p.records()["b"] != before["b"] || len(p.removed) > 0 {
		t.Error("another account was touched, or one removed", p.removed)
	}
}

func TestFleet_RestartsAccountOfReplacedCluster(t *testing.T) {
	t.Parallel()
	p := newFixture(t)
	writeThreeKubeconfigs(p)
	p.writeFile("armory-agent.yml",
		`kubernetes: {accounts: [{name: a, kubeconfigFile: DIR/a.kubeconfig}, {name: b, kubeconfigFile: DIR/b.kubeconfig}]}`)
	p.start()
	before := p.records()
	p.fleet.onClusterReplaced("a")
	p.fleet.onClusterReplaced("gone")
	p.eventually("the account is restarted", func() bool { return p.records()["a"] != before["a"] })
	if p.records()["b"] != before["b"] {
		t.Error("another account was restarted")
	}
}

func TestFleet_ServesAccountOnceCredentialsLoad(t *testing.T) {
	t.Parallel()
	p := newFixture(t)
	writeThreeKubeconfigs(p)
	p.writeFile("bad.kubeconfig", "apiVersion: v1\nkind: Config\n")
	p.writeFile("armory-agent.yml",
		`kubernetes: {accounts: [{name: a, kubeconfigFile: DIR/a.kubeconfig}, {name: late, kubeconfigFile: DIR/bad.kubeconfig}]}`)
	p.start()
	if got := sortedNames(p.records()); !cmp.Equal(got, []string{"a"}) {
		t.Fatal(got)
	}
	if all := p.fleet.statuses(); all[1].stateLabel() != "waiting" || !strings.Contains(all[1].problem,
		"no contexts or clusters are defined") {
		t.Errorf("%+v", all[1])
	}
	p.writeKubeconfig("bad.kubeconfig", "https://late.example.com", "x")
	p.eventually("the account is served", func() bool { return len(p.records()) == 2 })
}

func TestFleet_KeepsAccountsOnNameTypo(t *testing.T) {
	t.Parallel()
	p := newFixture(t)
	writeThreeKubeconfigs(p)
	p.writeFile("armory-agent.yml",
		`kubernetes: {accounts: [{name: a, kubeconfigFile: DIR/a.kubeconfig}, {name: b, kubeconfigFile: DIR/b.kubeconfig}]}`)
	p.start()
	before := p.records()
	for _, typo := range []string{"naem: a", `name: "a,"`, "name: ''"} {
		p.writeFile("armory-agent.yml",
			`kubernetes: {accounts: [{`+typo+
				`, kubeconfigFile: DIR/a.kubeconfig}, {name: c, kubeconfigFile: DIR/c.kubeconfig}]}`)
		p.eventually("c is served", func() bool { return p.records()["c"] != nil })
		p.mu.Lock()
		removed := p.removed
		p.mu.Unlock()
		if now := p.records(); now["a"] != before["a"] || now["b"] != before["b"] || len(removed) > 0 {
			t.Errorf("%s: %v are served, removed %v", typo, sortedNames(now), removed)
		}
		if !slices.ContainsFunc(p.fleet.statuses(), func(s accountStatus) bool {
			return s.name == "a" && s.stateLabel() == "troubled" && strings.Contains(s.problem, "armory-agent.yml:1: ")
		}) {
			t.Errorf("%s: %+v", typo, p.fleet.statuses())
		}
		p.writeFile("armory-agent.yml",
			`kubernetes: {accounts: [{name: a, kubeconfigFile: DIR/a.kubeconfig}, {name: b, kubeconfigFile: DIR/b.kubeconfig}]}`)
		p.eventually("c is removed", func() bool { return p.records()["c"] == nil })
		p.mu.Lock()
		p.removed = nil
		p.mu.Unlock()
	}
	p.writeFile("armory-agent.yml", `kubernetes: {accounts: [{name: a, kubeconfigFile: DIR/a.kubeconfig}]}`)
	p.eventually("b is removed", func() bool { return len(p.records()) == 1 })
}
