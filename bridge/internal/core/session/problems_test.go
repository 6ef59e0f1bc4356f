package session_test

import (
	"maps"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/rejected"
	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/session"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestProblemReport_CoversOnlyAuthorizedAccounts(t *testing.T) {
	t.Parallel()
	var tracker *rejected.Tracker
	w := newFixtureWith(t, storetest.Migrated(t), "one", cache.Options{},
		func(c *session.Config) { tracker = c.RejectionTracker })
	w.run(tracker.Run)
	w.connect("old", "prod-1", "other")
	w.waitFor("both accounts are served", func() bool {
		agents := w.directory.Agents()
		return len(agents) == 1 && len(agents[0].Accounts) == 2
	})
	var err error
	_, w.token, err = w.tokens.Create(t.Context(), []string{"prod-*"}, 0, "test")
	must.NoError(t, err)
	want := map[string]bool{"prod-1": true, "prod-2": false, "other": false}
	report := &linkv1.ProblemReport{}
	for name := range want {
		report.Problems = append(report.Problems,
			&linkv1.Problem{Type: linkv1.Problem_TYPE_ACCOUNT_NOT_LOADED, Account: name, Message: "cause"},
			&linkv1.Problem{Type: linkv1.Problem_TYPE_ACCOUNT_CERTIFICATE, Account: name, Message: "cause"})
	}
	a := w.connect("new")
	a.mustSend(&linkv1.SessionUp{Frame: &linkv1.SessionUp_ProblemReport{ProblemReport: report}})
	response := a.awaitFrame("response", func(f *linkv1.SessionDown) bool { return f.GetServedElsewhere() != nil })
	if got := response.GetServedElsewhere().GetAccounts(); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if got := w.service.Problems.Findings(); len(got) != 1 || got[0].Fix == "" ||
		got[0].Text != "account prod-1: cause (also affected: account prod-2)" {
		t.Errorf("got %v", got)
	}
	w.waitFor("two load failures are stored", func() bool {
		rows, _ := w.store.Rejections(t.Context())
		return len(rows) == 2 && rows[0].LoadFailure != ""
	})
	a.disconnect()
	w.waitFor("the problems are cleared", func() bool {
		return len(tracker.List())+len(w.service.Problems.Findings()) == 0
	})
}

func TestProblemReport_ShowsWhichRejectedAccountsNeedAgent(t *testing.T) {
	t.Parallel()
	w := newFixture(t, storetest.Migrated(t), "b", cache.Options{})
	old := w.connect("old", "mine-served", "mine-released", "yours")
	for _, account := range []string{"mine-served", "mine-released", "yours"} {
		old.awaitAttached(account)
	}
	must.NoError(t, w.store.MarkReturned(t.Context(), "mine-released"))
	w.waitFor("the account is released", func() bool { return w.registry.IsReturned("mine-released") })

	report := &linkv1.ProblemReport{}
	for _, name := range []string{"mine-served", "mine-released", "mine-unknown", "yours"} {
		report.Problems = append(report.Problems, &linkv1.Problem{Type: linkv1.Problem_TYPE_ACCOUNT_NOT_LOADED,
			Account: name, ReasonCode: string(reasoncode.DeclarationRejected)})
	}
	w.token = w.createScopedToken(t)
	a := w.connect("new")
	a.mustSend(&linkv1.SessionUp{Frame: &linkv1.SessionUp_ProblemReport{ProblemReport: report}})

	response := a.awaitFrame("response", func(f *linkv1.SessionDown) bool { return f.GetServedElsewhere() != nil })
	want := map[string]bool{"mine-served": true, "mine-released": false, "mine-unknown": false}
	if got := response.GetServedElsewhere().GetAccounts(); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
