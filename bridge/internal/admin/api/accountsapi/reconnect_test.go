package accountsapi

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/admin"
	"github.com/fairlead/fairlead/bridge/internal/admin/accounthealth"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/rejected"
	"github.com/fairlead/fairlead/bridge/internal/core/cache/polls"
	"github.com/fairlead/fairlead/bridge/internal/core/continuity"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/session/directory"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

type noDynamicAccounts struct{ DynamicAccounts }

func (noDynamicAccounts) List() ([]store.DynamicAccount, bool) { return nil, true }

type emptyCache struct{ accounts.Cache }

func (emptyCache) SetCustomResources(string, []string)                {}
func (emptyCache) RemoveAccount(context.Context, string) (int, error) { return 0, nil }

// newHandlerWithAccount returns a handler whose registry has loaded the account "prod" and has stopped polling.
func newHandlerWithAccount(t *testing.T) (*AccountsHandler, *directory.Directory) {
	return newHandlerWithPolicy(t, accounts.Policy{})
}

func newHandlerWithPolicy(t *testing.T, policy accounts.Policy) (*AccountsHandler, *directory.Directory) {
	database := storetest.Migrated(t)
	database.Exec(t, `INSERT INTO fairlead_account (name, folded, declaration, facts, agent, last_seen, removing, revision)
 VALUES ('prod', 'prod', '{"@agent":{"key":"k"}}', '{}', 'edge-host', 1, FALSE, 1)`)
	log := slog.New(slog.DiscardHandler)
	sessions := directory.New(directory.Options{Store: database.Open(t), BridgeName: "bridge", Log: log})
	registry := accounts.New(accounts.Options{Store: database.Open(t), Directory: sessions, Log: log,
		Cache: emptyCache{}, PolicyFor: func(string) accounts.Policy { return policy },
		GroupNames: func() []string { return nil }})

	ctx, stop := context.WithCancel(t.Context())
	stopped := make(chan error, 1)
	go func() { stopped <- registry.Run(ctx) }()
	must.Eventually(t, time.Minute, "the registry is complete", registry.IsComplete)
	stop()
	must.NoError(t, <-stopped)

	handler := &AccountsHandler{
		Registry:        registry,
		Retention:       registry.Retention,
		DynamicAccounts: noDynamicAccounts{},
		Observer: &accounthealth.Observer{Registry: registry, DynamicAccounts: noDynamicAccounts{},
			Rejections: func() []rejected.Account { return nil }, IsBuiltIn: func(string) bool { return false }},
		Lockouts:              func() *identity.Lockouts { return &identity.Lockouts{} },
		Repairs:               func(context.Context, []string) continuity.Repairs { return continuity.Repairs{} },
		Fences:                func(context.Context, store.Changes) (map[string]store.Fence, error) { return nil, nil },
		KindSyncStatus:        func(string) (live, pending []string) { return nil, nil },
		PollProblem:           func(string) polls.AccountProblem { return polls.AccountProblem{} },
		ActiveFreeze:          func(string) *adminv1.Freeze { return nil },
		CanRollBackCA:         func() bool { return false },
		CannotPublishSessions: func() bool { return false },
	}
	return handler, sessions
}

func TestListAccounts_DistinguishesReconnectFromLostAgent(t *testing.T) {
	handler, sessions := newHandlerWithAccount(t)
	synctest.Test(t, func(t *testing.T) {
		ctx := admin.WithCaller(t.Context(), admin.Caller{Identity: identity.Identity{Role: identity.RoleViewer}})
		expect := func(state, health string, served int) {
			t.Helper()
			list, err := handler.ListAccounts(ctx, connect.NewRequest(&adminv1.ListAccountsRequest{}))
			must.NoError(t, err)
			if got := list.Msg.GetAccounts()[0]; got.GetState() != state || got.GetHealth() != health {
				t.Errorf("got %v, want %s and %s", got, state, health)
			}
			if got := sessions.ServedAccountCount(); got != served {
				t.Errorf("got %d served accounts, want %d", got, served)
			}
		}
		expect("stale", "disconnected", 0)

		sessions.AddSession("1", &linkv1.Agent{}, identity.Identity{}, func(string) {})
		sessions.AddSessionAccount("1", "prod")
		expect("connected", "syncing", 1)
		handler.KindSyncStatus = func(string) (live, pending []string) { return []string{"pod"}, nil }
		expect("connected", "healthy", 1)

		sessions.RemoveSession("1")
		time.Sleep(9 * time.Second)
		expect("stale", "reconnecting", 0)

		noRejections := handler.Observer.Rejections
		handler.Observer.Rejections = func() []rejected.Account {
			return []rejected.Account{{Name: "prod", Reason: "denied"}}
		}
		expect("stale", "disconnected", 0)
		handler.Observer.Rejections = noRejections

		time.Sleep(time.Second)
		expect("stale", "disconnected", 0)
	})
}

func TestListAccounts_KeepsAccountDegradedDuringReconnect(t *testing.T) {
	handler, sessions := newHandlerWithAccount(t)
	registry, _ := handler.Registry.(*accounts.Registry)
	must.NoError(t, registry.SetFacts(t.Context(), &linkv1.Facts{Account: "prod", Problem: "cannot list pods"}))
	synctest.Test(t, func(t *testing.T) {
		ctx := admin.WithCaller(t.Context(), admin.Caller{Identity: identity.Identity{Role: identity.RoleViewer}})
		expectHealth := func(want string) {
			t.Helper()
			list, err := handler.ListAccounts(ctx, connect.NewRequest(&adminv1.ListAccountsRequest{}))
			must.NoError(t, err)
			if got := list.Msg.GetAccounts()[0]; got.GetHealth() != want {
				t.Errorf("got %v, want %s", got, want)
			}
		}

		sessions.AddSession("1", &linkv1.Agent{}, identity.Identity{}, func(string) {})
		sessions.AddSessionAccount("1", "prod")
		sessions.RemoveSession("1")
		expectHealth("degraded")

		time.Sleep(accounts.ReconnectTimeout)
		expectHealth("disconnected")
	})
}
