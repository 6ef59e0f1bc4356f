package namespaces_test

import (
	"errors"
	"io"
	"log/slog"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/catalog"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/namespaces"
	"github.com/fairlead/fairlead/bridge/internal/core/session/directory"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestGuard_KeepsTeamsWithinNamespacesOfEveryAccount(t *testing.T) {
	t.Parallel()
	log := slog.New(slog.DiscardHandler)
	registry := accounts.New(accounts.Options{Store: storetest.Migrated(t).Open(t), Log: log,
		ApplicationsTable: "cats_v1_applications", ClustersTable: "cats_v1_clusters",
		Directory: directory.New(directory.Options{Log: log})})
	scope := identity.Identity{Patterns: []string{"*"}}
	_, err := registry.Declare(t.Context(), &linkv1.Agent{Name: "agent"}, scope, nil,
		[]*linkv1.Account{{Name: "open"}, {Name: "limited", Namespaces: []string{"shop"}}})
	must.NoError(t, err)
	all := catalog.New(registry, func(string) *linkv1.CachePolicy { return nil }, nil)

	team := call.WithCaller(t.Context(), call.Caller{IsTeam: true})
	op := &linkv1.Operation{Operation: &linkv1.Operation_Get{Get: &linkv1.Get{Kind: "secret", Namespace: "billing"}}}
	for name, want := range map[string]error{
		"open": nil, "limited": namespaces.ErrDenied, "unknown": namespaces.ErrDenied,
	} {
		must.NoError(t, namespaces.RejectCommand(t.Context(), all, []string{name}, op, false))
		if err := namespaces.RejectCommand(team, all, []string{"open", name}, op, false); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", name, err, want)
		}
		account, _ := all.Find(team, name)
		for _, ref := range []kube.Ref{{Kind: "secret", Namespace: "billing"}, {Kind: "node"}} {
			if err := namespaces.CheckObject(account, ref); (err != nil) != (name == "limited") {
				t.Errorf("%s: the %s got %v", name, ref.Kind, err)
			}
		}
	}
	guard := namespaces.Guard{Accounts: all} // A command that passes would panic.
	if _, err := guard.Run(team, "limited", op, call.Options{}, io.Discard); !errors.Is(err, namespaces.ErrDenied) {
		t.Errorf("got %v, want ErrDenied", err)
	}
	op = &linkv1.Operation{Operation: &linkv1.Operation_Delete{Delete: &linkv1.Delete{Kind: "namespace", Name: "shop"}}}
	_, err = guard.Run(team, "limited", op, call.Options{IsMutation: true}, io.Discard)
	if !errors.Is(err, namespaces.ErrDenied) {
		t.Errorf("change of the team's own Namespace: got %v, want ErrDenied", err)
	}
}
