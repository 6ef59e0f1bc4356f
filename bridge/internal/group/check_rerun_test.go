package group

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/readiness"
)

func TestRollout_GivesAnOlderCauseTheFullLimit(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		const limit = 12 * time.Second
		w.policies = map[string]readiness.Policy{"shop-00": {FailAfter: limit}}
		w.crash("shop-00")
		time.Sleep(time.Hour)
		start := time.Now()
		expectText(t, w.rollOut(t, deployStage(applyWeb("1"))), "crash loop; not resolved within 12s")
		if elapsed := time.Since(start).Truncate(time.Second); elapsed != limit {
			t.Errorf("the rollout failed after %s, want %s", elapsed, limit)
		}
	})
}
