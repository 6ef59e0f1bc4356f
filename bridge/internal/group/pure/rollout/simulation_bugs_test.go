package rollout

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/testing/seed"
)

// TestSimulation_FindsPlantedBugs shows that each invariant can fail. A planted bug tampers with the machine's fields
// before each call of Next, so the production code needs no switches.
func TestSimulation_FindsPlantedBugs(t *testing.T) {
	const maxEpisodes = 20_000
	for _, tc := range []struct {
		name string
		want rule
		bug  func(o *owner)
	}{
		{"skips a member that rejects the dry run", rulePreflight, func(o *owner) {
			for i, member := range o.m.state.Members {
				if !o.m.dryRunPassed && member.Phase == Failed {
					o.m.state.Members[i].Phase = Skipped
				}
			}
		}},
		{"does not wait for health", ruleWaves, func(o *owner) { o.m.cfg.ReadinessTimeout = 0 }},
		{"does not check earlier waves again", ruleWaves, func(o *owner) {
			for i := range o.m.memberRuntimes {
				o.m.memberRuntimes[i].healthyAt = o.w.clock()
			}
		}},
		{"counts unknown health as soaked", ruleSoak, func(o *owner) {
			for i, member := range o.m.state.Members {
				if member.Phase == Soaking && member.Reason != "" {
					o.m.memberRuntimes[i].soak.left = 0
				}
			}
		}},
		{"forgets a completed soak", ruleSoakOnce, func(o *owner) {
			if s := o.m.state; o.resumedAt == o.w.now && s.StartedWaveCount > 0 {
				s.Waves[s.StartedWaveCount-1].SoakLeft = s.Wave(s.StartedWaveCount).Soak
			}
		}},
		{"takes a member as verified", ruleVerified, corruptVerification(func(v *Verification) { v.HasPassed = true })},
		{"forgets a created Job", ruleVerifyOnce, corruptVerification(func(v *Verification) { v.CreatedJobCount = 0 })},
		{"forgets to delete a Job", ruleJobCleanup, func(o *owner) {
			for i := range o.m.state.Members {
				if o.m.state.Members[i].Phase == Failed {
					o.m.state.Members[i].Verification.HasStarted = false
				}
			}
		}},
		{"verifies before the soak", ruleVerifyStart, func(o *owner) {
			for i := range o.m.state.Waves {
				o.m.state.Waves[i].SoakLeft = 0
			}
		}},
		{"exceeds the concurrency limit", ruleConcurrency, func(o *owner) {
			for i := range o.m.state.Waves {
				o.m.state.Waves[i].MaxConcurrent = 0
			}
		}},
		{"tolerates the failure of a required wave", ruleRequired, func(o *owner) {
			for i := range o.m.state.Waves {
				o.m.state.Waves[i].Required = false
			}
		}},
		{"tolerates the failure of a canary", ruleCanary, func(o *owner) { o.m.state.LastCanaryWave = 0 }},
		{"keeps outdated plans", rulePlans, func(o *owner) { o.m.gate.hasStalePlans = false }},
		{"forgets that an apply is resumed", ruleAtMostOnce, func(o *owner) {
			for i := range o.m.memberRuntimes {
				o.m.memberRuntimes[i].resumed = false
			}
		}},
		{"tolerates any failure in the last wave", ruleSuccess, func(o *owner) {
			if s := o.m.state; s.StartedWaveCount > 0 && s.StartedWaveCount == s.WaveCount() {
				o.m.cfg.MaxFailures = len(s.Members)
			}
		}},
		{"ignores missing polls", ruleStop, func(o *owner) { o.m.journal.signals.OrcaHasPolled = false }},
		{"abandons a paused pipeline", rulePause, func(o *owner) { o.m.journal.signals.PipelineIsPaused = false }},
		{"ignores a cancellation", ruleCancel, func(o *owner) {
			if o.r.row != nil && o.r.stage.report != nil {
				o.r.row.stopReason = ""
			}
		}},
		{"ignores a stop request", ruleStop, func(o *owner) {
			if o.m.state.Reason == abortReason {
				o.m.state.Stopping = false
			}
		}},
		{"does not wait for an older rollout", ruleOrder, func(o *owner) { o.m.journal.signals.BlockingRolloutID = "" }},
		{"ends while the previous owner can change a member", ruleOrder, func(o *owner) {
			for i := range o.m.memberRuntimes {
				o.m.memberRuntimes[i].previousOwnerMayApply = false
			}
		}},
		{"applies before the journal has the wave", ruleChanged, func(o *owner) { o.m.journal.requiredVersion = 0 }},
		{"never abandons a canceled rollout", ruleEnds, func(o *owner) {
			if earliest := o.w.clock().Add(-time.Minute); o.m.journal.orcaPolledAt.Before(earliest) {
				o.m.journal.orcaPolledAt = earliest
			}
		}},
		{"treats an Orca restart as a cancellation", ruleSurvives, func(o *owner) {
			if o.m.isPaused(o.w.clock()) {
				o.m.Stop(Problemf(reasoncode.Canceled, "canceled"))
			}
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			first := seed.Get(t)
			for i := range uint64(maxEpisodes) {
				w := newWorld(first + i)
				w.bug = tc.bug
				if w.run(); w.violated == tc.want {
					t.Logf("found in episode %d: %s", i+1, w.violation)
					return
				}
			}
			t.Errorf("%d episodes did not violate %q", maxEpisodes, tc.want)
		})
	}
}
