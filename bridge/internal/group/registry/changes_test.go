package registry

import (
	"slices"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// unchangedAccounts has the account "prod", and reports no changes.
type unchangedAccounts struct{ call.Accounts }

func (unchangedAccounts) List() ([]call.Account, bool) {
	return []call.Account{{Declaration: &linkv1.Account{Name: "prod"}}}, true
}

func (unchangedAccounts) ListChanges(uint64) call.AccountChanges { return call.AccountChanges{} }

func TestListChanges_RemovesHiddenGroupButNotAccountWithItsName(t *testing.T) {
	d := &Directory{Accounts: unchangedAccounts{}, Specs: func() []groupspec.Spec {
		return []groupspec.Spec{
			{Name: "all", Accounts: []string{"*"}},
			{Name: "empty", Accounts: []string{"none"}},
			{Name: "prod", Accounts: []string{"*"}},
		}
	}}
	got := d.ListChanges(1)
	if !slices.Equal(AccountNames(got.Accounts), []string{"all"}) || !slices.Equal(got.Removed, []string{"empty"}) {
		t.Errorf("got %+v", got)
	}
}
