package accounts_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/session/directory"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// prefixScope allows the names that start with one of its prefixes.
type prefixScope []string

func (prefixScope) AgentKey() identity.AgentKey { return identity.AgentKey{} }
func (prefixScope) ManagerPatterns() []string   { return nil }
func (prefixScope) TeamPatterns() []string      { return nil }

func (s prefixScope) DenialReason(name string) string {
	if slices.ContainsFunc(s, func(p string) bool { return strings.HasPrefix(name, p) }) {
		return ""
	}
	return fmt.Sprintf("does not cover account %q", name)
}

func (s prefixScope) Subject() string { return "token of " + strings.Join(s, ",") }

// fakeCache records removed accounts. Remove fails while err is set.
type fakeCache struct {
	cache.Discard

	mu              sync.Mutex
	removed         []string
	err             error
	customResources map[string][]string
	// lastReturnStep is the last method that a return has called, and returnErr is the result of those methods.
	lastReturnStep string
	returnErr      error
}

func (r *fakeCache) SetCustomResources(account string, customResources []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.customResources == nil {
		r.customResources = map[string][]string{}
	}
	r.customResources[account] = customResources
}

// customResourcesOf returns the custom resources that were last set for an account.
func (r *fakeCache) customResourcesOf(account string) []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.customResources[account]
}

func (r *fakeCache) RemoveAccount(_ context.Context, name string) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.err != nil {
		return 0, r.err
	}
	r.removed = append(r.removed, name)
	return 7, nil
}

func (r *fakeCache) RetainRows(context.Context, string) error {
	return r.recordReturnStep("RetainRows")
}

func (r *fakeCache) DeleteAllRows(context.Context, store.Fence) error {
	return r.recordReturnStep("DeleteAllRows")
}

func (r *fakeCache) DeleteRetainedRows(context.Context, store.Fence) error {
	return r.recordReturnStep("DeleteRetainedRows")
}

func (r *fakeCache) SweepRetainedRows(context.Context, store.Fence, cache.RetainedSweep) (cache.RetainedSweep, error) {
	return cache.RetainedSweep{IsComplete: true}, r.recordReturnStep("SweepRetainedRows")
}

func (*fakeCache) StoredCachingAgents(context.Context) (map[string][]string, error) {
	return map[string][]string{"reserved": nil, "contested": nil, "free": nil}, nil
}

func (r *fakeCache) recordReturnStep(method string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lastReturnStep = method
	return r.returnErr
}

func startRegistry(t *testing.T, d *storetest.DB, name string, cache accounts.Cache) *accounts.Registry {
	t.Helper()
	return startRegistryWithOptions(t, d, name, accounts.Options{Cache: cache})
}

// addSession registers a session that serves an account, as package session would.
func addSession(r *accounts.Registry, session, account string) {
	r.Directory().AddSession(session, testAgent, identity.Identity{}, func(string) {})
	r.Directory().AddSessionAccount(session, account)
}

func newDirectory(t *testing.T, d *storetest.DB, name string) *directory.Directory {
	t.Helper()
	return directory.New(directory.Options{Store: d.Open(t), BridgeName: name, Version: "1",
		Log: slog.New(slog.DiscardHandler)})
}

// newIdleRegistry returns a registry that runs no periodic tasks, so that only the test changes it.
func newIdleRegistry(t *testing.T, d *storetest.DB, name string, opts accounts.Options) *accounts.Registry {
	t.Helper()
	dir := newDirectory(t, d, name)
	opts.ClustersTable = "cats_v1_clusters"
	opts.Store, opts.Directory, opts.ApplicationsTable, opts.Log = d.Open(t), dir, "cats_v1_applications",
		slog.New(slog.DiscardHandler)
	if opts.Cache == nil {
		opts.Cache = &fakeCache{}
	}
	return accounts.New(opts)
}

func startRegistryWithOptions(t *testing.T, d *storetest.DB, name string, opts accounts.Options,
	configure ...func(*accounts.Registry)) *accounts.Registry {
	t.Helper()
	r := newIdleRegistry(t, d, name, opts)
	dir := r.Directory()
	for _, f := range configure {
		f(r)
	}
	ctx, stop := context.WithCancel(context.WithoutCancel(t.Context()))
	errCh := make(chan error, 2)
	go func() { errCh <- dir.Run(ctx) }()
	go func() { errCh <- r.Run(ctx) }()
	t.Cleanup(func() {
		stop()
		if err := errors.Join(<-errCh, <-errCh); err != nil {
			t.Error(err)
		}
	})
	must.Eventually(t, time.Minute, "the registry is complete", func() bool { return r.IsComplete() })
	return r
}

var testAgent = &linkv1.Agent{Name: "agent", Instance: "i"}

func declare(t *testing.T, r *accounts.Registry, s accounts.Scope, names ...string) []string {
	t.Helper()
	var list []*linkv1.Account
	for _, n := range names {
		list = append(list, &linkv1.Account{Name: n, Kinds: []string{"pod"}})
	}
	verdicts, err := r.Declare(t.Context(), testAgent, s, nil, list)
	if err != nil {
		t.Fatal(err)
	}
	var reasons []string
	for i, v := range verdicts {
		if v.GetAccount() != names[i] || v.GetAccepted() != (v.GetReason() == "") {
			t.Errorf("verdict %v for %s", v, names[i])
		}
		reasons = append(reasons, v.GetReason())
	}
	return reasons
}

// isAccepted declares one account, for an agent in the zone of the declaration.
func isAccepted(t *testing.T, r *accounts.Registry, s accounts.Scope, dynamic accounts.DynamicAccounts,
	d *linkv1.Account) bool {
	t.Helper()
	agent := &linkv1.Agent{Name: "agent", Instance: "i", Zone: d.GetZone()}
	verdicts, err := r.Declare(t.Context(), agent, s, dynamic, []*linkv1.Account{d})
	must.NoError(t, err)
	return verdicts[0].GetAccepted()
}

func mustDeclare(t *testing.T, r *accounts.Registry, s accounts.Scope, d *linkv1.Account) {
	t.Helper()
	if !isAccepted(t, r, s, nil, d) {
		t.Fatalf("{%v} was rejected for %s", d, s.Subject())
	}
}

func accountNames(r *accounts.Registry) []string {
	all, _, _ := r.List()
	var list []string
	for _, a := range all {
		list = append(list, a.Declaration.GetName())
	}
	return list
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// verdictOn declares one account for the agent with the given instance ID.
func verdictOn(t *testing.T, r *accounts.Registry, instance string, s accounts.Scope,
	dynamic accounts.DynamicAccounts, d *linkv1.Account) accounts.Verdict {
	t.Helper()
	agent := &linkv1.Agent{Name: "host of " + instance, Instance: instance}
	verdicts, err := r.Declare(t.Context(), agent, s, dynamic, []*linkv1.Account{d})
	must.NoError(t, err)
	return verdicts[0]
}

// losesAccount reports whether an agent that serves the stored account would have to declare it again.
func losesAccount(r *accounts.Registry, s accounts.Scope, dynamic accounts.DynamicAccounts, name string) bool {
	return r.IsOutdated(accounts.AcceptedVerdict(s, dynamic, r.Declaration(name)))
}
