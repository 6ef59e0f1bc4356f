package plugin

import (
	"sync/atomic"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
)

// listCounter counts how often the list of all accounts is built.
type listCounter struct {
	call.Accounts

	lists atomic.Int32
}

func (c *listCounter) List() ([]call.Account, bool) {
	c.lists.Add(1)
	return c.Accounts.List()
}

// When Gate reads /credentials, Clouddriver refreshes the namespaces of every account at once. If each command
// built the whole list, they would hold the registry's lock long enough to disconnect the agents.
func TestWaitForAccount_DoesNotListAllAccounts(t *testing.T) {
	accounts := &listCounter{Accounts: newFakeRegistry(newAccount("prod", "shop"))}
	s := &Server{opts: Options{Accounts: accounts}}
	for name, want := range map[string]bool{"prod": true, "missing": false} {
		if _, found, complete := s.waitForAccount(t.Context(), name, 0); found != want || !complete {
			t.Errorf("%s: got known %t and complete %t, want %t and true", name, found, complete, want)
		}
	}
	if n := accounts.lists.Load(); n != 0 {
		t.Errorf("the accounts were listed %d times, want 0", n)
	}
}
