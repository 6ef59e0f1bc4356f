package group

import (
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/check"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestRollout_FirstHealthCheckWaitsForController(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		const canary = "shop-00"
		var appliedVersion string
		var waits []time.Duration
		w.intercept = func(member string, op *linkv1.Operation) (outcome *linkv1.Outcome, output string, _ error) {
			w.withLock(func() {
				switch {
				case member != canary:
				case op.GetApply() != nil:
					// Respond like an API server, before the controller has seen the change.
					outcome, output = w.clusters[canary].run(op)
					applied := fromJSON(output)
					applied.NestedObject("metadata")["generation"] = 2
					appliedVersion, output = applied.NestedObject("metadata").StringField("resourceVersion"),
						toJSON(applied)
					time.AfterFunc(time.Second, func() { w.edit(canary, (*fakeCluster).bumpVersion) })
				case appliedVersion != "" && op.GetGet() != nil:
					if op.GetGet().GetWaitAfterVersion() != appliedVersion {
						t.Errorf("the canary was read without waiting for a version after %s: %v", appliedVersion, op)
					}
					waits = append(waits, time.Duration(op.GetGet().GetWaitMs())*time.Millisecond)
				}
			})
			return outcome, output, nil
		}
		w.mustRollOut(t, deployStage(applyWeb("1")))
		if want := []time.Duration{check.WatchTimeout}; !slices.Equal(waits, want) {
			t.Errorf("the reads of the canary waited for %v, want %v", waits, want)
		}
	})
}
