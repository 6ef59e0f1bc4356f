package accountcmd

import (
	"context"
	"slices"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

type staleFleet struct{ cmdutil.AdminClient }

func (staleFleet) ListAccounts(context.Context, *adminv1.ListAccountsRequest) (*adminv1.ListAccountsResponse, error) {
	return &adminv1.ListAccountsResponse{Accounts: []*adminv1.Account{
		{Name: "lost", State: "stale", Health: "disconnected"},
		{Name: "working", State: "stale", Health: "reconnecting"},
		{Name: "paused", State: "stale", Health: "reconnecting", Paused: true},
		{Name: "working-with-problem", State: "stale", Health: "degraded"},
	}}, nil
}

func TestForEachAccount_DoesNotSelectReconnectingAsDisconnected(t *testing.T) {
	var got []string
	err := forEachAccount(t.Context(), staleFleet{}, []string{"*"}, []string{"stale"}, func(name string) error {
		got = append(got, name)
		return nil
	})
	must.NoError(t, err)
	if !slices.Equal(got, []string{"lost"}) {
		t.Errorf("selected %v", got)
	}
}

func TestForEachAccount_SelectsPausedAccountWithoutSession(t *testing.T) {
	var got []string
	err := forEachAccount(t.Context(), staleFleet{}, []string{"*"}, []string{"paused"}, func(name string) error {
		got = append(got, name)
		return nil
	})
	must.NoError(t, err)
	if !slices.Equal(got, []string{"paused"}) {
		t.Errorf("selected %v", got)
	}
}
