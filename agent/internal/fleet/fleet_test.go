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

// TestMain looks for goroutines that were left; idle connections of the process's clients are none.
func TestMain(m *testing.M) {
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("internal/poll.runtime_pollWait"),
		goleak.IgnoreAnyFunction("net/http.(*persistConn).writeLoop"))
}

// place is an agent's directory, and what its session is told.
type place struct {
	t     *testing.T
	dir   string
	fleet *Fleet
	level *slog.LevelVar

	mu      sync.Mutex
	served  map[string]session.Account
	removed []string
	told    int
}

// patience bounds waits that end by a condition.
const patience = 2 * time.Minute

func newPlace(t *testing.T) *place {
	t.Helper()
	t.Setenv("FAIRLEAD_TOKEN", "token")
	p := &place{t: t, dir: t.TempDir(), served: map[string]session.Account{}, level: &slog.LevelVar{}}
	return p
}

func (p *place) file(name string) string { return filepath.Join(p.dir, name) }

// write replaces a file in one step, as careful programs do.
func (p *place) write(name, content string) {
	p.t.Helper()
	part := p.file(name) + ".part"
	if err := os.WriteFile(part, []byte(strings.ReplaceAll(content, "DIR", p.dir)), 0o600); err != nil {
		p.t.Fatal(err)
	}
	if err := os.Rename(part, p.file(name)); err != nil {
		p.t.Fatal(err)
	}
}

// kubeconfig writes one for a server that nobody asks.
func (p *place) kubeconfig(name, server, token string) {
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
	p.write(name, string(content))
}

func (p *place) source() config.Options { return config.Options{File: p.file("armory-agent.yml")} }

func (p *place) load() *config.Config {
	p.t.Helper()
	cfg, err := config.Load(p.source())
	if err != nil {
		p.t.Fatal(err)
	}
	return cfg
}

// start makes a fleet of what armory-agent.yml says, and has it followed until the test ends.
func (p *place) start() *Reloader {
	p.t.Helper()
	cfg := p.load()
	log := slog.New(slog.DiscardHandler)
	p.fleet = &Fleet{log: log, clouds: cloud.New(nil), shared: cluster.NewShared(), schemas: execute.NewSchemas(),
		changed: make(chan struct{}, 1), settings: sharedSettingsFrom(cfg), managed: map[string]*managedAccount{}}
	p.fleet.apply(p.t.Context(), cfg)
	_ = p.SetAccounts(p.fleet.takeUpdate())
	r := NewReloader(cfg, p.fleet, ReloadOptions{Source: p.source(), Level: p.level, Log: log,
		Connected: func() bool { return true }})
	ctx, stop := context.WithCancel(context.WithoutCancel(p.t.Context()))
	var running sync.WaitGroup
	running.Go(func() { _ = p.fleet.Run(ctx, p) })
	running.Go(func() { _ = r.Run(ctx) })
	p.t.Cleanup(func() { stop(); running.Wait() })
	return r
}

// SetAccounts implements Session.
func (p *place) SetAccounts(served []session.Account, removed []string) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.served = map[string]session.Account{}
	for _, a := range served {
		p.served[a.Declared.GetName()] = a
	}
	p.removed = append(p.removed, removed...)
	p.told++
	return nil
}

// RefuseAssigned implements Session.
func (*place) RejectAssignment(*linkv1.Assigned) {}

// records tells accounts apart: they are others once an account was started anew.
func (p *place) records() map[string]*cats.Inventory {
	p.mu.Lock()
	defer p.mu.Unlock()
	all := map[string]*cats.Inventory{}
	for name, a := range p.served {
		all[name] = a.Records
	}
	return all
}

func (p *place) eventually(what string, holds func() bool) {
	p.t.Helper()
	must.Eventually(p.t, patience, what, holds)
}

func names(served map[string]*cats.Inventory) []string { return slices.Sorted(maps.Keys(served)) }

func three(p *place) {
	for _, name := range []string{"a", "b", "c"} {
		p.kubeconfig(name+".kubeconfig", "https://"+name+".example.com", "token")
	}
}

func TestOnlyWhatChangedStartsAnew(t *testing.T) {
	p := newPlace(t)
	three(p)
	p.write("armory-agent.yml",
		`kubernetes: {accounts: [{name: a, kubeconfigFile: DIR/a.kubeconfig}, {name: b, kubeconfigFile: DIR/b.kubeconfig}, {name: c, kubeconfigFile: DIR/c.kubeconfig}]}`)
	r := p.start()
	before := p.records()
	if diff := cmp.Diff([]string{"a", "b", "c"}, names(before)); diff != "" {
		t.Fatal(diff)
	}
	p.write("armory-agent.yml", `# another order, another style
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
	if roles := p.served["b"].Declared.GetPermissions()["READ"].GetRoles(); !cmp.Equal(roles, []string{"ops"}) {
		t.Errorf("b declares %v", roles)
	}
	p.mu.Unlock()
	if p.level.Level() != slog.LevelDebug {
		t.Error("the log's level is", p.level.Level())
	}
	if state := r.Status(); state.Problem != "" || len(state.AfterRestart) > 0 {
		t.Errorf("%+v", state)
	}
	p.write("armory-agent.yml", `kubernetes: {accounts: [{name: a, kubeconfigFile: DIR/a.kubeconfig}]}`)
	p.eventually("b and c are removed", func() bool { return len(p.records()) == 1 })
	if slices.Sort(p.removed); !cmp.Equal(p.removed, []string{"b", "c"}) {
		t.Error("removed", p.removed)
	}
}

func TestWhatIsWrongLeavesInForceWhatWas(t *testing.T) {
	p := newPlace(t)
	three(p)
	good := `kubernetes: {accounts: [{name: a, kubeconfigFile: DIR/a.kubeconfig}, {name: b, kubeconfigFile: DIR/b.kubeconfig}]}`
	p.write("armory-agent.yml", good)
	r := p.start()
	before := p.records()
	for content, want := range map[string]string{
		"kubernetes: {accounts: [{name: a, kube":   "invalid YAML",
		"kubernets: {}":                            "did you mean kubernetes?",
		"":                                         "kubernetes.accounts is missing",
		"kubernetes:\n  accounts:\n":               "kubernetes.accounts is missing",
		"clouddriver: {grpc: nonsense}\n" + good:   "clouddriver.grpc",
		"logging: {level: loud}\nkubernetes: null": "logging.level",
	} {
		p.write("armory-agent.yml", content)
		p.eventually("the configuration is rejected: "+want, func() bool {
			return strings.Contains(r.Status().Problem, want)
		})
		if diff := cmp.Diff(names(before), names(p.records())); diff != "" || len(p.removed) > 0 {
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
	if err := os.Remove(p.file("armory-agent.yml")); err != nil {
		t.Fatal(err)
	}
	p.eventually("the missing file is reported", func() bool {
		return strings.Contains(r.Status().Problem, "no such file")
	})

	// One entry is wrong: that account stays as it was, the others follow.
	p.write("armory-agent.yml",
		`kubernetes: {accounts: [{name: a, kubeconfigFile: DIR/a.kubeconfig, permissions: {READ: []}}, {name: b, kubeconfigFile: DIR/b.kubeconfig, namespaces: [x]}]}`)
	p.eventually("b is restarted", func() bool { return p.records()["b"] != before["b"] })
	if p.records()["a"] != before["a"] || len(p.removed) > 0 {
		t.Error("the account with an invalid entry changed")
	}
	// Reading it again, as long as it is refused in part, tells the session nothing new.
	p.mu.Lock()
	told := p.told
	p.mu.Unlock()
	r.reload(t.Context(), false)
	p.fleet.notifyChanged()
	p.eventually("the fleet has handled the notification", func() bool { return len(p.fleet.changed) == 0 })
	p.mu.Lock()
	if p.told != told {
		t.Errorf("SetAccounts was called %d times, want %d", p.told, told)
	}
	p.mu.Unlock()
	if all := p.fleet.statuses(); !strings.Contains(all[0].problem, "the account's configuration was not applied") ||
		all[0].stateLabel() != "troubled" || all[1].stateLabel() != "served" {
		t.Errorf("%+v", all)
	}
	p.write("armory-agent.yml", "kubernetes: {accounts: []}")
	p.eventually("an explicit empty list removes all accounts", func() bool { return len(p.records()) == 0 })
}

func TestTheLastOfTwoQuickChangesCounts(t *testing.T) {
	p := newPlace(t)
	three(p)
	p.write("armory-agent.yml", `kubernetes: {accounts: [{name: a, kubeconfigFile: DIR/a.kubeconfig}]}`)
	p.start()
	p.write("armory-agent.yml",
		`kubernetes: {accounts: [{name: a, kubeconfigFile: DIR/a.kubeconfig}, {name: b, kubeconfigFile: DIR/b.kubeconfig}]}`)
	p.write("armory-agent.yml",
		`kubernetes: {accounts: [{name: a, kubeconfigFile: DIR/a.kubeconfig}, {name: c, kubeconfigFile: DIR/c.kubeconfig}]}`)
	p.eventually("the last change is applied", func() bool { return cmp.Equal(names(p.records()), []string{"a", "c"}) })
	for _, name := range p.removed {
		if name != "b" {
			t.Error("removed", p.removed)
		}
	}
}

func TestASwappedConfigMapTakesEffect(t *testing.T) {
	p := newPlace(t)
	three(p)
	// As the kubelet mounts one: the file is a link into ..data, which is a link to a directory.
	publish := func(version, content string) {
		t.Helper()
		if err := os.Mkdir(p.file(version), 0o700); err != nil {
			t.Fatal(err)
		}
		p.write(version+"/armory-agent.yml", content)
		if err := os.Symlink(version, p.file("..data_tmp")); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(p.file("..data_tmp"), p.file("..data")); err != nil {
			t.Fatal(err)
		}
	}
	publish("..1", `kubernetes: {accounts: [{name: a, kubeconfigFile: DIR/a.kubeconfig}]}`)
	if err := os.Symlink("..data/armory-agent.yml", p.file("armory-agent.yml")); err != nil {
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

func TestCredentialsThatChangeStartNothingAnewUnlessTheyAreForAnotherServer(t *testing.T) {
	p := newPlace(t)
	three(p)
	p.write("armory-agent.yml",
		`kubernetes: {accounts: [{name: a, kubeconfigFile: DIR/a.kubeconfig}, {name: b, kubeconfigFile: DIR/b.kubeconfig}]}`)
	p.start()
	before := p.records()
	p.kubeconfig("a.kubeconfig", "https://a.example.com", "rotated")
	p.eventually("the token is rotated", func() bool {
		p.fleet.mu.Lock()
		defer p.fleet.mu.Unlock()
		access, _ := p.fleet.managed["a"].refresher.Current()
		return access.Config.BearerToken == "rotated"
	})
	if p.records()["a"] != before["a"] {
		t.Error("another token restarted the account")
	}
	p.write("a.kubeconfig", "nonsense")
	p.eventually("the account is troubled", func() bool { return p.fleet.statuses()[0].stateLabel() == "troubled" })
	if p.records()["a"] != before["a"] {
		t.Error("a broken kubeconfig restarted the account")
	}
	p.kubeconfig("a.kubeconfig", "https://other.example.com", "rotated")
	p.eventually("the account is restarted", func() bool { return p.records()["a"] != before["a"] })
	p.mu.Lock()
	if moved, stayed := p.served["a"].Declared, p.served["b"].Declared; !cmp.Equal(moved.GetCluster(),
		[]string{"host:https://other.example.com"}) ||
		!cmp.Equal(moved.GetFormerCluster(), []string{"host:https://a.example.com"}) ||
		len(stayed.GetFormerCluster()) > 0 {
		t.Errorf("the bridge cannot tell that the account was moved: %v, %v", moved, stayed)
	}
	p.mu.Unlock()
	if p.records()["b"] != before["b"] || len(p.removed) > 0 {
		t.Error("another account was touched, or one removed", p.removed)
	}
}

func TestAnAccountWhoseClusterWasReplacedIsStartedAnew(t *testing.T) {
	p := newPlace(t)
	three(p)
	p.write("armory-agent.yml",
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

func TestAnAccountComesOnceItsCredentialsCanBeRead(t *testing.T) {
	p := newPlace(t)
	three(p)
	p.write("bad.kubeconfig", "apiVersion: v1\nkind: Config\n")
	p.write("armory-agent.yml",
		`kubernetes: {accounts: [{name: a, kubeconfigFile: DIR/a.kubeconfig}, {name: late, kubeconfigFile: DIR/bad.kubeconfig}]}`)
	p.start()
	if got := names(p.records()); !cmp.Equal(got, []string{"a"}) {
		t.Fatal(got)
	}
	if all := p.fleet.statuses(); all[1].stateLabel() != "waiting" || !strings.Contains(all[1].problem,
		"no contexts or clusters are defined") {
		t.Errorf("%+v", all[1])
	}
	p.kubeconfig("bad.kubeconfig", "https://late.example.com", "x")
	p.eventually("the account is served", func() bool { return len(p.records()) == 2 })
}

func TestASlipInAnAccountsNameTakesNothingOut(t *testing.T) {
	p := newPlace(t)
	three(p)
	p.write("armory-agent.yml",
		`kubernetes: {accounts: [{name: a, kubeconfigFile: DIR/a.kubeconfig}, {name: b, kubeconfigFile: DIR/b.kubeconfig}]}`)
	p.start()
	before := p.records()
	for _, slip := range []string{"naem: a", `name: "a a"`, "name: ''"} {
		p.write("armory-agent.yml",
			`kubernetes: {accounts: [{`+slip+
				`, kubeconfigFile: DIR/a.kubeconfig}, {name: c, kubeconfigFile: DIR/c.kubeconfig}]}`)
		p.eventually("c is served", func() bool { return p.records()["c"] != nil })
		p.mu.Lock()
		removed := p.removed
		p.mu.Unlock()
		if now := p.records(); now["a"] != before["a"] || now["b"] != before["b"] || len(removed) > 0 {
			t.Errorf("%s: %v are served, removed %v", slip, names(now), removed)
		}
		if !slices.ContainsFunc(p.fleet.statuses(), func(s accountStatus) bool {
			return s.name == "a" && s.stateLabel() == "troubled" && strings.Contains(s.problem, "armory-agent.yml:1: ")
		}) {
			t.Errorf("%s: %+v", slip, p.fleet.statuses())
		}
		p.write("armory-agent.yml",
			`kubernetes: {accounts: [{name: a, kubeconfigFile: DIR/a.kubeconfig}, {name: b, kubeconfigFile: DIR/b.kubeconfig}]}`)
		p.eventually("c is removed", func() bool { return p.records()["c"] == nil })
		p.mu.Lock()
		p.removed = nil
		p.mu.Unlock()
	}
	p.write("armory-agent.yml", `kubernetes: {accounts: [{name: a, kubeconfigFile: DIR/a.kubeconfig}]}`)
	p.eventually("b is removed", func() bool { return len(p.records()) == 1 })
}
