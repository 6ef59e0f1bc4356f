package session

import (
	"fmt"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestSession_ServesAccountsWithinDeclarationLimit(t *testing.T) {
	b := newFakeBridge(t)
	a := startAgent(t, b.address, nil)
	p := b.nextSession()
	p.sendWelcome(1 << 20)
	var accounts []Account
	for i := range 10_000 {
		account, _ := newTestAccount(fmt.Sprintf("a-%05d", i), strings.Repeat("e", 2_000))
		accounts = append(accounts, account)
	}
	if err := a.SetAccounts(accounts, nil); err != nil {
		t.Fatal(err)
	}
	declared := map[string]bool{}
	for _, account := range p.receiveAccounts().GetAccounts() {
		declared[account.GetName()] = true
	}
	must.Eventually(t, waitTimeout, "the remaining accounts are rejected", func() bool {
		return len(a.State().RejectedAccounts) == 10_000-len(declared)
	})
	for name, rejection := range a.State().RejectedAccounts {
		reason := rejection.Reason
		if declared[name] || !strings.Contains(reason, "move some accounts to another agent") {
			t.Fatalf("%s: %s", name, reason)
		}
	}
	if len(declared) < 2_500 || !strings.Contains(a.log.String(), "a-09999") {
		t.Errorf("%d accounts are declared, and the log does not name the others", len(declared))
	}
	p.end()
	next := b.nextSession()
	next.sendWelcome(1 << 20)
	if n := len(next.receiveAccounts().GetAccounts()); n != len(declared) {
		t.Errorf("%d accounts are declared to the next bridge, and %d were before", n, len(declared))
	}
}
