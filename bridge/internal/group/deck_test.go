package group

import (
	"context"
	"io"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func deckContext(t *testing.T) context.Context {
	return call.WithCaller(t.Context(), call.Caller{IsDeck: true})
}

// readNotices returns the notices of the Deployment, or "failed" if the read fails.
func (w *fixture) readNotices(ctx context.Context) string {
	outcome, health, err := w.groups().Reader.CheckHealth(ctx, "shops", inNamespace("-o json get deployment web").op(),
		0, io.Discard)
	if err != nil || len(outcome.GetFailures()) > 0 {
		return "failed"
	}
	var lines []string
	for _, notice := range health.GetNotices() {
		lines = append(lines, notice.GetReason()+": "+notice.GetMessage())
	}
	return strings.Join(lines, "\n")
}

func TestCheckHealth_NamesSkippedMemberForDeck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFixture(3)
		w.specs[0].SkipDisconnected = true
		w.setConnected("shop-02", false)
		w.mustRollOut(t, deployStage(applyWeb("1")))
		w.setConnected("shop-02", true)
		expectText(t, w.readNotices(deckContext(t)), "PartialRollout", "2 of 3 clusters", "ClusterSkipped: shop-02")
		if got := w.readNotices(t.Context()); got != "" {
			t.Errorf("another caller got %q", got)
		}
		w.mustRollOut(t, deployStage(applyWeb("2")))
		if got := w.readNotices(deckContext(t)); got != "" {
			t.Errorf("after a complete rollout, got %q", got)
		}
	})
}

func TestCheckHealth_NamesNoResourceInReasonOfSkippedMember(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.rollOutWithout(t, "shop-01", deployStage(applyCommand(configMap("web", "1")), applyWeb("1")))
		if got := w.readNotices(deckContext(t)); !strings.Contains(got, "ClusterSkipped: shop-01") ||
			strings.Contains(got, " web:") {
			t.Errorf("got %q, want a reason for the whole release", got)
		}
	})
}

func TestCheckHealth_OmitsDisconnectedMemberOnlyForDeck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFixture(3)
		w.mustRollOut(t, deployStage(applyWeb("1")))
		w.setConnected("shop-01", false)
		expectText(t, w.readNotices(deckContext(t)), "AgentDisconnected", "unknown in shop-01.")
		expectText(t, w.readNotices(t.Context()), "failed")
	})
}

func TestRead_NamesMemberInEventsForDeck(t *testing.T) {
	w := newFixture(2)
	w.intercept = func(string, *linkv1.Operation) (*linkv1.Outcome, string, error) {
		return doneOutcome(), `{"items":[{"message":"Completed"},{"message":"Created pod: task-1"}]}`, nil
	}
	output, problem := runOn(deckContext(t), w.groups(), inNamespace("-o json get event").op(), false)
	expectText(t, output+problem, "shop-00: Completed", "shop-01: Completed", `"Created pod in shop-01: task-1"`)
}

func TestRollout_SeparatesCauseFromOutcome(t *testing.T) {
	for autoRollback, outcome := range map[bool]string{true: "rolled back ", false: "changed shop-00"} {
		synctest.Test(t, func(t *testing.T) {
			w := newFixture(2)
			w.specs[0].AutoRollback = autoRollback
			w.failInSecondWave()
			s := deployStage(applyWeb("1"))
			for range 2 { // The second call gets the result from the journal.
				result, err := s.call(t.Context(), w.groups())
				must.NoError(t, err)
				var text strings.Builder
				for _, section := range result.GetErrorSections() {
					text.WriteString("[" + section.GetTitle() + "]" + section.GetText())
				}
				expectText(t, text.String(), "[]group shops: rollout stopped", "not started)[Cause]  shop-01: ",
					"denied[Outcome]"+outcome)
				if got := result.GetRollout().GetId(); got != s.request(0).GetId() {
					t.Errorf("the link has the ID %q", got)
				}
			}
		})
	}
}
