package plugin

import (
	"slices"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestListNamespaces_OmitsUnknownAndOversizedLists(t *testing.T) {
	account := func(name string, namespaces ...string) call.Account {
		return call.Account{Declaration: &linkv1.Account{Name: name},
			ClusterInfo: &linkv1.Facts{Namespaces: namespaces}}
	}
	s := &Server{opts: Options{Accounts: newFakeRegistry(account("a", "default", "shop"), account("b"),
		account("c", make([]string, maxListedNamespaces)...))}}
	response, err := s.ListNamespaces(t.Context(), nil)
	must.NoError(t, err)
	got := response.Msg.GetAccounts()
	if len(got) != 1 || got[0].GetName() != "a" || !slices.Equal(got[0].GetNamespaces(), []string{"default", "shop"}) {
		t.Errorf("got %.200v, want the namespaces of account a", got)
	}
}
