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

	"github.com/fairlead/fairlead/bridge/internal/accounts"
	"github.com/fairlead/fairlead/bridge/internal/identity"
	"github.com/fairlead/fairlead/bridge/internal/session/directory"
	"github.com/fairlead/fairlead/bridge/internal/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// scope allows names that begin with one of these.
type scope []string

func (s scope) DenialReason(name string) string {
	if slices.ContainsFunc(s, func(p string) bool { return strings.HasPrefix(name, p) }) {
		return ""
	}
	return fmt.Sprintf("does not cover account %q", name)
}

func (s scope) Subject() string { return "token of " + strings.Join(s, ",") }

// remover notes what was removed; it fails while broken.
type remover struct {
	mu      sync.Mutex
	removed []string
	broken  error
	during  func() // nil: nothing happens meanwhile
	customs map[string][]string
}

func (r *remover) SetCustomResources(account string, customResources []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.customs == nil {
		r.customs = map[string][]string{}
	}
	r.customs[account] = customResources
}

// told is what it was told last of an account's custom resources.
func (r *remover) told(account string) []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.customs[account]
}

func (r *remover) Remove(_ context.Context, name string) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.broken != nil {
		return 0, r.broken
	}
	r.removed = append(r.removed, name)
	if r.during != nil {
		r.during()
	}
	return 7, nil
}

func start(t *testing.T, d *storetest.DB, name string, remove accounts.Cache) *accounts.Registry {
	t.Helper()
	return startWith(t, d, name, accounts.Options{Cache: remove})
}

// serves has a session serve an account, as package session tells it.
func serves(r *accounts.Registry, session, account string) {
	r.Directory().AddSession(session, agent, identity.Identity{}, func(string) {})
	r.Directory().Serve(session, account)
}

func newDirectory(t *testing.T, d *storetest.DB, name string) *directory.Directory {
	t.Helper()
	return directory.New(directory.Options{Store: d.Open(t), Bridge: name, Version: "1",
		Log: slog.New(slog.DiscardHandler)})
}

func startWith(t *testing.T, d *storetest.DB, name string, o accounts.Options) *accounts.Registry {
	t.Helper()
	who := newDirectory(t, d, name)
	o.Store, o.Directory, o.ApplicationsTable, o.Log = d.Open(t), who, "cats_v1_applications",
		slog.New(slog.DiscardHandler)
	if o.Cache == nil {
		o.Cache = &remover{}
	}
	r := accounts.New(o)
	ctx, stop := context.WithCancel(context.WithoutCancel(t.Context()))
	ended := make(chan error, 2)
	go func() { ended <- who.Run(ctx) }()
	go func() { ended <- r.Run(ctx) }()
	t.Cleanup(func() {
		stop()
		if err := errors.Join(<-ended, <-ended); err != nil {
			t.Error(err)
		}
	})
	must.Eventually(t, time.Minute, "the registry is complete", func() bool { return r.IsComplete() })
	return r
}

var agent = &linkv1.Agent{Name: "agent", Instance: "i"}

func declare(t *testing.T, r *accounts.Registry, s accounts.Scope, names ...string) []string {
	t.Helper()
	var list []*linkv1.Account
	for _, n := range names {
		list = append(list, &linkv1.Account{Name: n, Kinds: []string{"pod"}})
	}
	verdicts, err := r.Declare(t.Context(), agent, s, nil, list)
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

func names(r *accounts.Registry) []string {
	all, _, _ := r.List()
	var list []string
	for _, a := range all {
		list = append(list, a.Declared.GetName())
	}
	return list
}

func fired(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
