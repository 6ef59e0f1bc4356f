package group

import (
	"encoding/json"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// expectReasonCodes fails the test if the journal has a message without a code. It runs after every test with a
// fixture, so a new message cannot be added without one.
func (w *fixture) expectReasonCodes(t *testing.T) {
	t.Helper()
	w.mu.Lock()
	defer w.mu.Unlock()
	expect := func(code reasoncode.Code, message string) {
		if message != "" && (code == "" || code == reasoncode.Unknown) {
			t.Errorf("the journal has no reason code for %q", message)
		}
	}
	for _, row := range w.journal {
		var s journal.Summary
		must.NoError(t, json.Unmarshal([]byte(row.Plan), &s))
		expect(row.StopCode, row.StopReason)
		switch {
		case s.Rollback != nil:
			for _, m := range s.Rollback.Members {
				expect(m.ReasonCode, m.Reason)
				for _, o := range m.Objects {
					expect(o.ReasonCode, o.Reason)
				}
			}
		case s.State != nil:
			if s.State.Outcome != "" && s.OutcomeCode != s.State.OutcomeCode() {
				t.Errorf("the stored outcome code is %q, want %q", s.OutcomeCode, s.State.OutcomeCode())
			}
			expect(s.State.ReasonCode, s.State.Reason)
			for _, m := range s.State.Members {
				expect(m.ReasonCode, m.Reason)
			}
		}
	}
}

func TestStatus_HasReasonCodes(t *testing.T) {
	for want, run := range map[string]func(t *testing.T, w *fixture){
		"Succeeded": func(t *testing.T, w *fixture) { w.mustRollOut(t, deployStage(applyWeb("web:1"))) },
		"MembersFailed shop-00=NotReady": func(t *testing.T, w *fixture) {
			w.rollOut(t, deployStage(applyWeb(crashingImage)))
		},
		"PreflightFailed shop-01=Forbidden": func(t *testing.T, w *fixture) {
			w.rejectDryRuns("shop-01")
			w.rollOut(t, deployStage(applyWeb("web:1")))
		},
		"PreflightFailed shop-02=Disconnected": func(t *testing.T, w *fixture) {
			w.setConnected("shop-02", false)
			w.rollOut(t, deployStage(applyWeb("web:1")))
		},
		"Aborted": func(t *testing.T, w *fixture) {
			ended := w.start(t, deployStage(applyWeb(crashingImage)))
			_, err := w.groups().Supervisor.Abort(t.Context(), "shops", "", "ada")
			must.NoError(t, err)
			<-ended
		},
		"Frozen": func(t *testing.T, w *fixture) {
			ended := w.start(t, deployStage(applyWeb(crashingImage)))
			w.freeze("shops")
			<-ended
		},
	} {
		runWithFixture(t, want, func(t *testing.T, w *fixture) {
			run(t, w)
			list, err := w.groups().Statuses.Rollouts(t.Context(), "shops", "", 1)
			must.NoError(t, err)
			got := string(list[0].ReasonCode)
			for _, m := range list[0].Members {
				if m.Phase == rollout.Failed {
					got += " " + m.Name + "=" + string(m.ReasonCode)
				}
			}
			if got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		})
	}
}
