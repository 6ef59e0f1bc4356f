package agentproblems

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// fakeReporter may serve every account.
type fakeReporter struct{ context func() context.Context }

func (*fakeReporter) ID() string                  { return "session" }
func (*fakeReporter) Identity() identity.Identity { return identity.Identity{Patterns: []string{"*"}} }
func (*fakeReporter) AgentName() string           { return "agent" }
func (*fakeReporter) AcceptedAccounts() []string  { return nil }
func (f *fakeReporter) Context() context.Context  { return f.context() }

func newUnloadedReports() *Reports { return &Reports{Accounts: accounts.New(accounts.Options{})} }

func TestReports_DoNotTakeUnloadedRegistryForEmpty(t *testing.T) {
	r := newUnloadedReports()
	if !r.needsAgent("a") || !r.mayBeServed("a") {
		t.Errorf("needsAgent is %t and mayBeServed is %t, want both", r.needsAgent("a"), r.mayBeServed("a"))
	}
}

func TestReports_AreLimited(t *testing.T) {
	r := newUnloadedReports()
	sess := &fakeReporter{context: t.Context}
	long := &linkv1.Problem{Message: strings.Repeat("x", 2*link.MaxProblemLength)}
	r.Receive(sess, &linkv1.ProblemReport{Problems: slices.Repeat([]*linkv1.Problem{long}, link.MaxReportedProblems+1)})
	if got := r.snapshot()[sess]; len(got) != link.MaxReportedProblems || got[0].GetMessage() == long.Message {
		t.Errorf("%d problems were kept, or a message was not truncated", len(got))
	}

	response := r.Receive(sess, &linkv1.ProblemReport{Problems: []*linkv1.Problem{{Account: "in\nvalid"},
		{Account: "in\nvalid", Type: linkv1.Problem_TYPE_ACCOUNT_NOT_LOADED}}})
	if len(r.snapshot()) > 0 || response != nil {
		t.Error("a problem with an invalid account name was not ignored")
	}
}

func TestReports_KeepNothingOfEndedSession(t *testing.T) {
	r := newUnloadedReports()
	ctx, cancel := context.WithCancel(t.Context())
	sess := &fakeReporter{context: func() context.Context { return ctx }}
	report := &linkv1.ProblemReport{Problems: []*linkv1.Problem{{Type: linkv1.Problem_TYPE_CONFIGURATION}}}
	r.Receive(sess, report)
	if got := r.Findings(); len(got) != 1 {
		t.Errorf("got %v, want one finding", got)
	}

	cancel()
	r.Forget(sess)
	r.Receive(sess, report) // This frame was read before the session ended.
	if got := r.Findings(); len(got) > 0 {
		t.Errorf("got %v after the session ended", got)
	}
}
