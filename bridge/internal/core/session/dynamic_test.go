package session_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"google.golang.org/grpc/metadata"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/decision"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/dynamic"
	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/session"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// fakeDynamicAccounts lets agents serve every dynamic account, and records its notifications. The account "prod" is a
// member of prodGroups, and the account "unreadable" cannot be described.
type fakeDynamicAccounts struct {
	sessions                 chan dynamic.Session
	failed, rejected, closed chan string
}

func newDynamicFixture(t *testing.T) (*fixture, fakeDynamicAccounts) {
	t.Helper()
	d := fakeDynamicAccounts{sessions: make(chan dynamic.Session, 1000), failed: make(chan string, 1000),
		rejected: make(chan string, 1000), closed: make(chan string, 1000)}
	return newFixtureWith(t, storetest.Migrated(t), "b", cache.Options{},
		func(c *session.Config) { c.DynamicAccounts = d }), d
}

func (fakeDynamicAccounts) CheckServable(context.Context, string) (string, error) { return "", nil }
func (fakeDynamicAccounts) Admission() store.AdmissionFunc                        { return nil }

func (fakeDynamicAccounts) Describe(account string) (decision.DynamicAccount, error) {
	switch account {
	case "prod":
		return decision.DynamicAccount{Exists: true, Labels: prodGroups()[0].Labels}, nil
	case "unreadable":
		return decision.DynamicAccount{}, errInjected
	}
	return decision.DynamicAccount{}, nil
}

func (d fakeDynamicAccounts) OnAccountsDeclared(s dynamic.Session, _ []*linkv1.Account) {
	d.sessions <- s
}

func (d fakeDynamicAccounts) OnAssignmentFailed(_ string, a *linkv1.Assigned) {
	d.failed <- a.GetAccount()
}

func (d fakeDynamicAccounts) OnAccountRejected(_, account, _ string) { d.rejected <- account }
func (d fakeDynamicAccounts) OnSessionClosed(id string)              { d.closed <- id }

// A dynamic account's kubeconfig is sent to every session whose identity accepts dynamic accounts.
func TestDynamicAccounts_ExcludeAgentsLimitedToOwnAccounts(t *testing.T) {
	t.Parallel()
	w, d := newDynamicFixture(t)
	for account, c := range map[string]struct {
		setting string
		want    bool
	}{
		"enabled":          {"true", true},
		"disabled":         {"false", false},
		sharedTokenAccount: {"true", false},
	} {
		_, token, err := w.tokens.Create(t.Context(), []string{account}, 0, "")
		must.NoError(t, err)
		key, chain := w.enroll(t, token)
		w.metadata = metadata.Pairs("fairlead-dynamic-accounts", c.setting)
		a := w.openWithProof(t, key, chain)
		hello := helloFrame(account, nil, account)
		hello.GetHello().Accounts[0].Dynamic = 1
		a.mustSend(hello)

		s := must.ReceiveFirst(t, waitTimeout, "the session", d.sessions,
			func(s dynamic.Session) bool { return s.Agent.GetInstance() == account })
		if got := s.Identity.AcceptsDynamicAccounts(); got != c.want {
			t.Errorf("%s: the session accepts dynamic accounts: %t", account, got)
		}
		verdict := a.awaitVerdict()
		isRestricted := strings.Contains(verdict.GetReason(), identity.OwnAccountsOnlyReason)
		if verdict.GetAccepted() != c.want || isRestricted == c.want {
			t.Errorf("%s: got %v", account, verdict)
		}
	}
}

// A token that becomes shared must lose its dynamic accounts, which only a new session decides.
func TestSession_ReconnectsAfterTokenBecomesShared(t *testing.T) {
	t.Parallel()
	w, _ := newDynamicFixture(t)
	a := w.connect("i", "a")
	a.awaitAttached("a")

	w.bindAllAccounts.Store(true)
	w.service.ReevaluateAccounts()
	a.awaitFrame("a drain", func(f *linkv1.SessionDown) bool { return f.GetDrain() != nil })
}

func TestDynamicAccounts_FollowSession(t *testing.T) {
	t.Parallel()
	w, d := newDynamicFixture(t)
	w.token = w.createScopedToken(t)
	a := w.connect("i", "yours")
	s := must.Receive(t, waitTimeout, "the session", d.sessions)
	rejected := must.Receive(t, waitTimeout, "the rejection", d.rejected)

	s.SendAssignment(&linkv1.Assign{Account: "mine-a"})
	s.WithdrawAccount("mine-a")
	a.awaitFrame("the assignment", func(f *linkv1.SessionDown) bool { return f.GetAssign().GetAccount() == "mine-a" })
	a.awaitFrame("the withdrawal", func(f *linkv1.SessionDown) bool { return f.GetWithdraw().GetAccount() == "mine-a" })
	a.mustSend(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Assigned{Assigned: &linkv1.Assigned{Account: "mine-a"}}})
	failed := must.Receive(t, waitTimeout, "the failure", d.failed)

	a.disconnect()
	closed := must.Receive(t, waitTimeout, "the end of the session", d.closed)
	if rejected != "yours" || failed != "mine-a" || closed != s.ID {
		t.Errorf("rejected account %q, failed account %q, closed session %q", rejected, failed, closed)
	}
}

// A definition without labels keeps the stored labels, and so stays in its groups.
func TestCheckHandover_UsesStoredLabelsForManager(t *testing.T) {
	t.Parallel()
	w, _ := newDynamicFixture(t)
	names := []string{"prod", "unreadable"}
	_, agent := w.connectWaitingAgent(identity.TokenSpec{Patterns: names, ManagerPatterns: names})
	check := func(account string) error {
		assign := &linkv1.Assign{Account: account, Definition: []byte(`{}`)}
		expired, cancel := context.WithCancel(t.Context()) // An admitted check ends at once.
		cancel()
		_, err := w.service.HandoverChecks.Check(expired, agent,
			&linkv1.HandoverCheck{Account: account, Assign: assign})
		return err
	}

	if err := check("prod"); err == nil || !strings.Contains(err.Error(), decision.ForeignGroupReason) {
		t.Errorf("a member of a foreign group: %v", err)
	}
	if err := check("unreadable"); !errors.Is(err, errInjected) {
		t.Errorf("an account with unknown labels: %v", err)
	}
}
