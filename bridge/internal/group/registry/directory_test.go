package registry

import (
	"slices"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// oneAccount has the account "prod".
type oneAccount struct{ call.Accounts }

func (oneAccount) List() ([]call.Account, bool) {
	return []call.Account{{Declaration: &linkv1.Account{Name: "prod"}}}, true
}

func TestListGroups_HidesEmptyGroupButNotAccountWithItsName(t *testing.T) {
	d := &Directory{Accounts: oneAccount{}, Specs: func() []groupspec.Spec {
		return []groupspec.Spec{
			{Name: "all", Accounts: []string{"*"}},
			{Name: "empty", Accounts: []string{"none"}},
			{Name: "prod", Accounts: []string{"*"}},
		}
	}}
	visible, hidden := d.ListGroups()
	if !slices.Equal(AccountNames(visible), []string{"all"}) || !slices.Equal(hidden, []string{"empty"}) {
		t.Errorf("got %+v and %v", visible, hidden)
	}
}
