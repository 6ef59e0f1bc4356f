package accountsapi

import (
	"context"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/admin"
	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func (noDynamicAccounts) Get(string) (store.DynamicAccount, bool) {
	return store.DynamicAccount{}, false
}

func TestRemoveAccount_RejectsBoundAccountUntilItsAgentHasStopped(t *testing.T) {
	handler, sessions := newHandlerWithPolicy(t, accounts.Policy{ReplaceAfter: time.Hour})
	ctx := admin.WithCaller(t.Context(), admin.Caller{Identity: identity.Identity{Role: identity.RoleOperator}})
	remove := func() error {
		_, err := handler.RemoveAccount(ctx, connect.NewRequest(&adminv1.RemoveAccountRequest{Name: "prod"}))
		return err
	}
	expectRejected := func() {
		t.Helper()
		err := remove()
		if connect.CodeOf(err) != connect.CodeFailedPrecondition || !strings.Contains(err.Error(), "agent edge-host") {
			t.Fatalf("got %v, want a rejection that names the agent", err)
		}
	}

	sessions.AddSession("1", &linkv1.Agent{}, identity.Identity{}, func(string) {})
	sessions.AddSessionAccount("1", "prod")
	expectRejected()
	sessions.RemoveSession("1")
	expectRejected() // The agent may only be between two sessions.

	handler, _ = newHandlerWithPolicy(t, accounts.Policy{ReplaceAfter: time.Hour})
	must.NoError(t, remove())
}

// noMembers is a fake list of accounts for a bridge without groups.
type noMembers struct{ call.Accounts }

func (noMembers) List() ([]call.Account, bool) { return nil, true }

func TestPreviewAccountRemoval_ReportsARejection(t *testing.T) {
	handler, sessions := newHandlerWithPolicy(t, accounts.Policy{ReplaceAfter: time.Hour})
	removals := &RemovalHandler{
		Registry:        handler.Registry.(*accounts.Registry),
		DynamicAccounts: noDynamicAccounts{},
		Groups:          &registry.Directory{Accounts: noMembers{}, Specs: func() []groupspec.Spec { return nil }},
		LoadTokens:      func(context.Context) ([]store.Token, error) { return nil, nil },
	}
	ctx := admin.WithCaller(t.Context(), admin.Caller{Identity: identity.Identity{Role: identity.RoleOperator}})
	rejection := func() string {
		request := connect.NewRequest(&adminv1.PreviewAccountRemovalRequest{Names: []string{"prod"}})
		response, err := removals.PreviewAccountRemoval(ctx, request)
		must.NoError(t, err)
		return response.Msg.GetImpacts()[0].GetRejection()
	}

	if got := rejection(); got != "" {
		t.Errorf("got the rejection %q for a disconnected account", got)
	}
	sessions.AddSession("1", &linkv1.Agent{}, identity.Identity{}, func(string) {})
	sessions.AddSessionAccount("1", "prod")
	if got := rejection(); !strings.Contains(got, "agent edge-host") {
		t.Errorf("got %q, want a rejection that names the agent", got)
	}
}

func TestListAccounts_AnnouncesAutomaticRemoval(t *testing.T) {
	for removeAfter, want := range map[time.Duration]bool{0: false, 24 * time.Hour: true} {
		handler, _ := newHandlerWithPolicy(t, accounts.Policy{RemoveAfter: &removeAfter})
		ctx := admin.WithCaller(t.Context(), admin.Caller{Identity: identity.Identity{Role: identity.RoleViewer}})
		list, err := handler.ListAccounts(ctx, connect.NewRequest(&adminv1.ListAccountsRequest{Findings: true}))
		must.NoError(t, err)
		fix := list.Msg.GetAccounts()[0].GetFindings()[0].GetFix()
		if strings.Contains(fix, "removed automatically") != want {
			t.Errorf("removeAfter %s: got %q", removeAfter, fix)
		}
	}
}

// After a resume, a waiting agent could declare the released name before its previous agent does.
func TestReleaseAccount_RejectsBoundAccountWithConnectedAgent(t *testing.T) {
	handler, sessions := newHandlerWithPolicy(t, accounts.Policy{ReplaceAfter: time.Hour})
	sessions.AddSession("1", &linkv1.Agent{}, identity.Identity{}, func(string) {})
	sessions.AddSessionAccount("1", "prod")

	caching := &CachingHandler{Registry: handler.Registry.(CachingRegistry)}
	ctx := admin.WithCaller(t.Context(), admin.Caller{Identity: identity.Identity{Role: identity.RoleOperator}})
	_, err := caching.ReleaseAccount(ctx, connect.NewRequest(&adminv1.ReleaseAccountRequest{Name: "prod"}))
	if connect.CodeOf(err) != connect.CodeFailedPrecondition || !strings.Contains(err.Error(), "agent edge-host") {
		t.Errorf("got %v, want a rejection that names the agent", err)
	}
}
