package group

import (
	"context"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// applyWithin applies a new release with a command that has a timeout, and returns the command's error message.
func (w *fixture) applyWithin(t *testing.T, timeout time.Duration) string {
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	_, problem := runOn(ctx, w.groups(), applyWeb("1").op(), true)
	return problem
}

// startWithoutProbe makes each apply start a container without a readiness probe, which must stay up for 6 seconds.
func (w *fixture) startWithoutProbe() {
	w.intercept = func(member string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
		if op.GetApply() != nil {
			w.edit(member, func(c *fakeCluster) { c.startedAt = time.Now() })
		}
		return nil, "", nil
	}
}

func TestTimeout_NeverShortensDefaultSoak(t *testing.T) {
	runWithDefaults(t, "shorter than the soak", func(t *testing.T, w *fixture) {
		expectText(t, w.applyWithin(t, 50*time.Second), "the soak times add up to 1m0s", "nothing was changed")
		w.expectChanged(t, "")
	})
	runWithDefaults(t, "slightly longer than the soak", func(t *testing.T, w *fixture) {
		w.crashAfter(55*time.Second, "shop-00")
		expectText(t, w.applyWithin(t, 80*time.Second), "shop-00: failed during the soak")
		w.expect(t, webKey, "1 - -", imageField)
	})
}

func TestTimeout_NeverShortensUptimeWait(t *testing.T) {
	runWithFixture(t, "of the command", func(t *testing.T, w *fixture) {
		w.startWithoutProbe()
		expectText(t, w.applyWithin(t, 8*time.Second), "timed out")
		w.expect(t, webKey, "1 - -", imageField)
	})
	runWithFixture(t, "of the group", func(t *testing.T, w *fixture) {
		w.specs[0].ReadinessTimeout = 5 * time.Second
		w.startWithoutProbe()
		expectText(t, w.applyWithin(t, time.Minute), "shop-00: not healthy after 5s", "must stay up")
		w.expect(t, webKey, "1 - -", imageField)
	})
	runWithFixture(t, "enough time", func(t *testing.T, w *fixture) {
		w.startWithoutProbe()
		expectText(t, w.applyWithin(t, time.Minute), "")
		w.expect(t, webKey, "1 1 1", imageField)
	})
}

func TestTimeout_NamesTimeSpentSoaking(t *testing.T) {
	runWithDefaults(t, "slow last wave", func(t *testing.T, w *fixture) {
		w.clusters["shop-02"].behavior = crashingImage
		expectText(t, w.applyWithin(t, 90*time.Second), "the command timed out", "soak", "--timeout")
	})
}

func TestDefaultSoak_FitsIntoLimitOfGroup(t *testing.T) {
	runWithDefaults(t, "55 minutes", func(t *testing.T, w *fixture) {
		w.specs[0].Waves[1] = groupspec.Wave{Share: 1, Soak: 55*time.Minute - 10*time.Second}
		w.mustRollOut(t, deployStage(applyWeb("1")))
		if soak := w.newestRollout(t).Waves[0].Soak; soak != 10*time.Second {
			t.Errorf("soaked for %s, want 10s", soak)
		}
	})
}
