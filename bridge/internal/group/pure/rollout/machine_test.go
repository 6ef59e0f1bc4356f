package rollout

import (
	"reflect"
	"strings"
	"testing"
	"time"
)

// script drives one machine step by step. It completes each Save and collects the other actions.
type script struct {
	t       *testing.T
	m       *Machine
	now     time.Time
	signals Signals
	// databaseDown makes each Save fail.
	databaseDown bool
	actions      []Action
}

func scriptConfig() Config {
	return Config{
		PlanWaves:     canaryThen(2),
		MaxConcurrent: 1, ReadinessTimeout: time.Minute, LastWaveReadinessTimeout: time.Minute,
	}
}

func newScript(t *testing.T, members ...Member) *script {
	s := &script{t: t, now: time.Unix(1000, 0)}
	s.m = New(s.now, scriptConfig(), members)
	return s
}

// resumedScript resumes a rollout in which the canary "a" is healthy and "b" is in the second wave.
func resumedScript(t *testing.T, cfg Config, b Phase) *script {
	s := &script{t: t, now: time.Unix(1000, 0)}
	state := State{Outcome: Running, StartedWaveCount: 1, Members: []Member{
		{Name: "a", Wave: 1, Phase: Healthy, Changed: true},
		{Name: "b", Wave: 2, Phase: b, Changed: b != Pending},
	}}
	if b != Pending {
		state.StartedWaveCount = 2
	}
	s.m = Resume(s.now, cfg, state)
	return s
}

// advance lets virtual time pass.
func (s *script) advance(d time.Duration) {
	for end := s.now.Add(d); s.now.Before(end); s.now = s.now.Add(TickInterval) {
		for _, action := range s.m.Next(s.now) {
			switch _, isSave := action.(Save); {
			case !isSave:
				s.actions = append(s.actions, action)
			case s.databaseDown:
				s.m.RecordSaveFailure(s.now, "connection refused")
			default:
				s.m.RecordSaveSuccess(s.signals)
			}
		}
	}
}

// expect advances the time and compares the actions since the last expectation.
func (s *script) expect(within time.Duration, want ...Action) {
	s.t.Helper()
	if s.advance(within); !reflect.DeepEqual(s.actions, want) {
		s.t.Fatalf("actions = %+v, want %+v", s.actions, want)
	}
	s.actions = nil
}

func (s *script) expectFinish(within time.Duration, outcome Outcome, message string) State {
	s.t.Helper()
	s.advance(within)
	state := s.m.State()
	s.expect(0, Finish{State: state})
	if state.Outcome != outcome || !strings.Contains(state.Error(false), message) {
		s.t.Fatalf("result = %s, %q; want %s, %q", state.Outcome, state.Error(false), outcome, message)
	}
	return state
}

func verifyCanary() HealthCheck {
	return HealthCheck{Member: "a", Timeout: time.Minute, VerifyAllObjects: true}
}

func TestMachine_SkipsDryRunIfMemberAlreadyFailed(t *testing.T) {
	s := newScript(t, Member{Name: "a", Phase: Pending},
		Member{Name: "b", Phase: Failed, Problem: Problem{Reason: "out of scope"}})
	s.expectFinish(time.Second, Rejected,
		"1 of 2 clusters rejected the change; nothing was changed:\n  b: out of scope")
}

func TestMachine_RejectsIfAllMembersAreSkipped(t *testing.T) {
	s := newScript(t, Member{Name: "a", Phase: Pending})
	s.expect(time.Second, DryRun{Member: "a"})
	s.m.RecordDryRunResult("a", untouchedResult(Skip, "disconnected"))
	s.expectFinish(time.Second, Rejected, "no member is available; nothing was changed:\n  a: disconnected")
}

func TestMachine_RejectionDoesNotWaitForDatabase(t *testing.T) {
	s := newScript(t, Member{Name: "a", Phase: Pending})
	s.databaseDown = true
	s.expect(time.Second, DryRun{Member: "a"})
	s.m.RecordDryRunResult("a", failure("denied"))
	s.expectFinish(time.Second, Rejected, "a: denied")
}

func TestMachine_RejectedApplyLeavesMemberUnchanged(t *testing.T) {
	s := newScript(t, Member{Name: "a", Phase: Pending})
	s.expect(time.Second, DryRun{Member: "a"})
	s.m.RecordDryRunResult("a", Result{Code: Success})
	s.expect(time.Second, Apply{Member: "a"})
	s.m.RecordApplyResult("a", untouchedResult(Failure, "denied"))
	s.expectFinish(time.Second, Stopped, "0 of 1 clusters changed")
}

func TestMachine_NewRolloutGivesUpOnDatabaseEarly(t *testing.T) {
	s := newScript(t, Member{Name: "a", Phase: Pending})
	s.databaseDown = true
	s.expect(time.Second, DryRun{Member: "a"})
	s.m.RecordDryRunResult("a", Result{Code: Success})
	s.expectFinish(firstWriteTimeout+time.Second, Rejected, "the database has been unavailable for 1m0s")
}

func TestResume_WaitsForDatabaseLikePreviousOwner(t *testing.T) {
	s := resumedScript(t, scriptConfig(), Pending)
	s.databaseDown = true
	s.expect(JournalOutageTimeout - time.Second)
	s.databaseDown = false
	s.expect(2*time.Second, verifyCanary())
}

func TestResume_ChecksEarlierWavesBeforeApplying(t *testing.T) {
	s := resumedScript(t, scriptConfig(), Applying)
	s.expect(time.Second, verifyCanary())
	s.m.RecordHealthResult(s.now, "a", Result{Code: Success})
	s.expect(time.Second, Apply{Member: "b", Resumed: true})
}

func TestResume_StopWaitsForChangesOfPreviousOwner(t *testing.T) {
	s := resumedScript(t, scriptConfig(), Applying)
	s.signals.StopReason = "aborted"
	s.expect(OwnerHeartbeatTimeout - time.Second)
	state := s.expectFinish(2*time.Second, Stopped, "b: outcome unknown")
	if !state.Members[1].Changed {
		t.Error("a member with an unknown result is not marked as changed")
	}
}

func TestResume_PartialSuccessWaitsForChangesOfPreviousOwner(t *testing.T) {
	cfg := scriptConfig()
	cfg.MaxFailures, cfg.ReadinessTimeout = 1, 0
	s := resumedScript(t, cfg, Applying)
	s.expect(time.Second, Apply{Member: "b", Resumed: true})
	s.m.RecordApplyResult("b", untouchedResult(Failure, "disconnected"))
	s.expect(OwnerHeartbeatTimeout - 2*time.Second)
	s.expectFinish(2*time.Second, Partial, "")
}

func TestMachine_AppliesNothingAfterLeaseExpires(t *testing.T) {
	s := &script{t: t, now: time.Unix(1000, 0)}
	s.m = Resume(s.now, scriptConfig(), State{Outcome: Running, StartedWaveCount: 1, Members: []Member{
		{Name: "a", Wave: 1, Phase: Applying, Changed: true}, {Name: "b", Wave: 1, Phase: Applying, Changed: true},
	}})
	s.expect(time.Second, Apply{Member: "a", Resumed: true})
	s.databaseDown = true
	s.expect(maxStopDelay)
	s.m.RecordApplyResult("a", Result{Code: Success})
	s.expect(time.Second, HealthCheck{Member: "a", Timeout: time.Minute})
	s.databaseDown = false
	s.expect(2*time.Second, Apply{Member: "b", Resumed: true})
}

func TestResume_FailedMemberDelaysReplanButNotNewPlans(t *testing.T) {
	state := State{Outcome: Running, StartedWaveCount: 2, Members: []Member{
		{Name: "canary", Wave: 1, Phase: Applied, Changed: true},
		{Name: "a", Wave: 2, Phase: Failed, Changed: true}, {Name: "b", Wave: 3, Phase: Pending},
	}}
	cfg := scriptConfig()
	cfg.MaxFailures, cfg.LastWaveReadinessTimeout, cfg.ReplanEachWave, cfg.PlannedWave = 1, 0, true, 2
	s := &script{t: t, now: time.Unix(1000, 0)}
	s.m = Resume(s.now, cfg, state)
	s.expect(OwnerHeartbeatTimeout - time.Second)
	s.expect(2*time.Second, Replan{Wave: 3, Members: []string{"b"}})

	cfg.PlannedWave = 3
	s.m = Resume(s.now, cfg, state)
	s.expect(time.Second, Apply{Member: "b"})
	s.m.RecordApplyResult("b", Result{Code: Success})
	s.expectFinish(time.Second, Partial, "")
}

// Release 0.4.0 continued after a failed canary, and stored no LastCanaryWave.
func TestResume_StopsAfterFailedCanary(t *testing.T) {
	s := &script{t: t, now: time.Unix(1000, 0)}
	s.m = Resume(s.now, scriptConfig(), State{Outcome: Running, StartedWaveCount: 1, Policy: &Policy{MaxFailures: 1},
		Members: []Member{{Name: "a", Wave: 1, Phase: Failed}, {Name: "b", Wave: 2, Phase: Pending}}})
	s.expectFinish(time.Second, Stopped, "the canary failed")
}

func TestMachine_ReplansAfterWaitingForEarlierWave(t *testing.T) {
	cfg := scriptConfig()
	cfg.ReplanEachWave, cfg.PlannedWave = true, 2
	s := resumedScript(t, cfg, Pending)
	s.expect(time.Second, verifyCanary())
	s.m.RecordHealthProgress("a", Problem{Reason: "0 of 1 replicas are ready"})
	s.expect(planTTL)
	s.m.RecordHealthResult(s.now, "a", Result{Code: Success})
	s.expect(time.Second, Replan{Wave: 2, Members: []string{"b"}})
}

func TestMachine_PausesAndThenAbandonsWithoutPolls(t *testing.T) {
	s := resumedScript(t, scriptConfig(), Pending)
	s.signals = Signals{OrcaHasPolled: true, SinceLastOrcaPoll: time.Minute}
	s.expect(time.Second)
	if line := s.m.State().Progress(); !strings.HasPrefix(line, "paused: Orca stopped polling") {
		t.Errorf("progress = %q", line)
	}
	s.signals.SinceLastOrcaPoll = OrcaPollTimeout + time.Second
	s.expect(resumedPollTimeout - 2*time.Second) // Clouddriver may have been down until the takeover.
	s.expectFinish(2*time.Second, Stopped, "(1 of 2 clusters changed, 1 not started): Orca has not polled the task")
}

// A rollout ends without waiting for its Verify actions, which must not create a Job afterward.
func TestMachine_AllowsNoChangeAfterItsEnd(t *testing.T) {
	s := resumedScript(t, scriptConfig(), Pending)
	s.signals = Signals{StopReason: "aborted"}
	s.expectFinish(time.Second, Stopped, "aborted")
	if s.m.MayChange(s.now) {
		t.Error("a rollout that has ended allows a change")
	}
}

func TestMachine_WaitsForNewPollAfterSlowWave(t *testing.T) {
	s := resumedScript(t, scriptConfig(), Pending)
	s.signals = Signals{OrcaHasPolled: true, SinceLastOrcaPoll: 4 * time.Second}
	s.expect(3 * time.Second)
	s.signals.SinceLastOrcaPoll = 0
	s.expect(2*time.Second, verifyCanary())
}

func TestMachine_DoesNotBlameOrcaForSlowDatabase(t *testing.T) {
	s := resumedScript(t, scriptConfig(), Progressing)
	s.signals = Signals{OrcaHasPolled: true, SinceLastOrcaPoll: 4 * time.Second}
	s.advance(time.Second)
	s.m.Next(s.now) // This Save never completes.
	s.m.Next(s.now.Add(8 * time.Second))
	if reason := s.m.State().Reason; strings.Contains(reason, "Orca") {
		t.Errorf("reason = %q", reason)
	}
}
