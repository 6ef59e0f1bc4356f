package session

import (
	"errors"
	"io"
	"testing"
	"testing/synctest"

	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// policyRecorder is a cluster that records whether its watches were started.
type policyRecorder struct {
	Cluster

	hasPolicy bool
}

func (r *policyRecorder) SetCachePolicy(*linkv1.CachePolicy) { r.hasPolicy = true }

func TestAccount_StartsOnlyWithInheritedSettingsInEffect(t *testing.T) {
	type result struct {
		isWatching, runsOperations, sendsFacts, isAccepted bool
		rejection                                          string
	}
	for name, c := range map[string]struct {
		err  error
		want result
	}{
		"in effect":  {nil, result{isWatching: true, runsOperations: true, sendsFacts: true, isAccepted: true}},
		"restarting": {ErrRestarting, result{}},
		"invalid":    {errors.New("invalid kinds"), result{sendsFacts: true, rejection: "invalid kinds"}},
	} {
		synctest.Test(t, func(t *testing.T) {
			a, _ := newAttachedAccount(t)
			s := a.session
			account, _ := newTestAccount("a", "")
			cluster := &policyRecorder{Cluster: account.Cluster}
			account.Cluster = cluster
			account.Declaration.UnsetSettings = []string{"kinds"}
			account.ApplySettings = func(_ *linkv1.AccountSettings, inherited *linkv1.Account) error {
				if inherited.GetEnvironment() != "live" {
					t.Errorf("%s: got the inherited settings %v", name, inherited)
				}
				return c.err
			}
			must.NoError(t, s.SetAccounts([]Account{account}, nil))
			s.lookupAccount("a").SetClusterInfo(&linkv1.Facts{Account: "a", Namespaces: []string{"shop"}})
			if !s.sendsFacts() {
				t.Errorf("%s: did not send the namespaces before the verdict", name)
			}
			s.lookupAccount("a").SetClusterInfo(&linkv1.Facts{Account: "a", Problem: "cannot list namespaces"})
			if s.sendsFacts() {
				t.Errorf("%s: sent a problem before the verdict", name)
			}

			s.receiveFrame(&linkv1.SessionDown{Frame: &linkv1.SessionDown_Verdict{Verdict: &linkv1.AccountVerdict{
				Account: "a", Accepted: true, Inherited: &linkv1.Account{Environment: "live"}}}})
			s.pendingActions = append(s.pendingActions, link.CacheBy{Account: "a"})
			s.handlePendingActions(t.Context())

			got := result{isWatching: cluster.hasPolicy, sendsFacts: s.sendsFacts(),
				isAccepted: s.startupGate.verdicts["a"].GetAccepted()}
			executor := s.awaitExecutor(t.Context(), "a")
			got.runsOperations = executor == account.Executor
			if executor != nil && !got.runsOperations {
				got.rejection = executor.Run(t.Context(), nil, io.Discard).GetReason()
			}
			if got != c.want {
				t.Errorf("%s: got %+v, want %+v", name, got, c.want)
			}
		})
	}
}

// sendsFacts reads the pending frames of the session stream, and reports whether one of them has facts.
func (s *Session) sendsFacts() (found bool) {
	for f := nextFrame(s, s.nextSessionFrame); f != nil; f = nextFrame(s, s.nextSessionFrame) {
		if f.GetFacts() != nil {
			found = true
		}
	}
	return found
}
