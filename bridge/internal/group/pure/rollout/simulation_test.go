package rollout

import (
	"flag"
	"maps"
	"slices"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/invariant"
	"github.com/fairlead/fairlead/internal/testing/seed"
)

// The simulation runs machines against a model of package group, the journal, Orca and the member clusters, in virtual
// time. Each episode follows from one seed.

const defaultSteps = 1_500_000

var (
	simulationSteps = flag.Int("steps", defaultSteps, "number of steps to simulate")
	simulationTrace = flag.Bool("trace-episode", false, "print the events of an episode that violates an invariant")
)

// situation is something that the episodes must reach, or else the invariants would hold trivially.
type situation int

const (
	completed situation = iota
	completedPartially
	completedDespiteFaults
	rejectedInPreflight
	skippedMember
	stoppedByLastWave
	stoppedByAbort
	stoppedByFreeze
	stoppedByNewerRollout
	stoppedByDatabase
	abandoned
	stageEnded
	pausedPastTimeout
	reportCountedAsPoll
	continuedAfterPause
	yieldedToNewerRollout
	blockedByOlderRollout
	passedSilentRollout
	verificationFailed
	repairDetected
	replanned
	suspended
	resumedApply
	answeredByLedger
	resumedWithoutLedger
	appliedByReplacedOwner
	fencedOwner
	ambiguousCommit
	soakCompleted
	soakFailed
	soakPaused
	soakResumed
	jobPassed
	jobFailed
	jobTimedOut
	jobVanished
	jobResumed
	waitedForSlot
	replannedBatch
	situationCount
)

var situationNames = [situationCount]string{
	completed:              "a rollout completed",
	completedPartially:     "a rollout succeeded without some members",
	completedDespiteFaults: "a healthy rollout completed despite faults",
	rejectedInPreflight:    "a member rejected the dry run",
	skippedMember:          "a disconnected member was skipped",
	stoppedByLastWave:      "a failure in the last wave stopped a rollout",
	stoppedByAbort:         "an abort stopped a rollout",
	stoppedByFreeze:        "a freeze stopped a rollout",
	stoppedByNewerRollout:  "a newer rollout stopped a rollout",
	stoppedByDatabase:      "a database outage stopped a rollout",
	abandoned:              "a canceled rollout was abandoned",
	stageEnded:             "Orca reported the end of a stage",
	pausedPastTimeout:      "a pipeline stayed paused for longer than the poll timeout",
	reportCountedAsPoll:    "a report of a running stage replaced a poll",
	continuedAfterPause:    "a member was changed after a pause",
	yieldedToNewerRollout:  "an older rollout found a newer one",
	blockedByOlderRollout:  "a newer rollout waited for an older one",
	passedSilentRollout:    "a newer rollout stopped waiting for a silent one",
	verificationFailed:     "a member failed after it was healthy",
	repairDetected:         "a check found a member that was repaired by hand",
	replanned:              "a wave got new plans",
	suspended:              "an owner recorded a suspended rollout",
	resumedApply:           "an apply was resumed",
	answeredByLedger:       "a ledger answered a repeated apply",
	resumedWithoutLedger:   "an apply was resumed after the ledger was lost",
	appliedByReplacedOwner: "a replaced owner started an apply",
	fencedOwner:            "the journal rejected a replaced owner",
	ambiguousCommit:        "a write was committed but its reply was lost",
	soakCompleted:          "a member was changed after a soak",
	soakFailed:             "a member became unhealthy during a soak",
	soakPaused:             "a member's health was unknown during a soak",
	soakResumed:            "a new owner continued a soak",
	jobPassed:              "a rollout continued after a verification",
	jobFailed:              "a verification Job failed",
	jobTimedOut:            "a verification Job timed out",
	jobVanished:            "a verification Job was deleted before its result",
	jobResumed:             "a new owner waited for an existing verification Job",
	waitedForSlot:          "a member was changed after it had waited for the concurrency limit",
	replannedBatch:         "a later batch of a wave got new plans",
}

func TestSimulation_KeepsInvariants(t *testing.T) {
	invariant.AtMostOnce(t)
	invariant.Fencing(t)
	var reached [situationCount]int
	violated := map[rule]int{}
	steps, episodes := 0, 0
	for s := seed.Get(t); steps < *simulationSteps; s++ {
		w := newWorld(s)
		w.run()
		steps += w.steps
		episodes++
		for i, n := range w.reached {
			reached[i] += min(n, 1)
		}
		if w.violated == "" {
			continue
		}
		if violated[w.violated]++; violated[w.violated] == 1 {
			t.Errorf("violated: %s: %s\nto reproduce: %s=%d go test -run KeepsInvariants -steps=1 -trace-episode",
				w.violated, w.violation, seed.EnvVar, s)
			if *simulationTrace {
				t.Log("\n" + w.trace.String())
			}
		}
	}
	t.Logf("%d steps in %d episodes", steps, episodes)
	for _, r := range slices.Sorted(maps.Keys(violated)) {
		t.Logf("%6d episodes violated: %s", violated[r], r)
	}
	for i, n := range reached {
		t.Logf("%6d episodes: %s", n, situationNames[i])
		if n == 0 && steps >= defaultSteps {
			t.Errorf("no episode reached the situation %q", situationNames[i])
		}
	}
}

func TestSimulation_IsDeterministic(t *testing.T) {
	first := seed.Get(t)
	for s := first; s < first+20; s++ {
		a, b := newWorld(s), newWorld(s)
		a.run()
		b.run()
		if a.steps != b.steps || a.now != b.now || a.reached != b.reached {
			t.Errorf("two runs of seed %d differ", s)
		}
	}
}
