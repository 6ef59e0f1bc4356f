package deploy

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"maps"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group/desired"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
)

// This file runs the Save action. The action writes the rollout's state to the journal, and then checks whether the
// rollout must stop or wait.

// saver runs the Save actions of a rollout. Its fields need no lock, because only one Save runs at a time.
type saver struct {
	*rolloutRequest
	tracker         *tracker
	diff            *rolloutDiff
	sequencer       sequencer
	journal         *journal.Journal
	lease           *journal.Lease
	desiredState    *desired.State
	guard           *registry.Guard
	agentProcessIDs func(account string) []string

	load                    *load
	excludedMembers         []string
	inJournal, outputsSaved bool
	// olderRolloutsStopped is true once no older rollout of the same objects can still change members.
	olderRolloutsStopped bool
}

// save writes the rollout's state to the journal. It returns the rollout.Signals, which indicate whether the rollout
// must stop or wait.
func (s *saver) save(ctx context.Context, a rollout.Save) (signals rollout.Signals, err error) {
	ctx, cancel := context.WithTimeout(ctx, journal.QueryTimeout)
	defer cancel()
	start := time.Now()
	// Repeat the admission check after the dry runs. Other rollouts must not find a rejected rollout running.
	if !s.inJournal && a.State.Outcome == rollout.Running && !a.State.Stopping {
		if p := s.guard.StopReason(ctx, s.Spec.Name, a.State.Members, true); p.ReasonCode != "" {
			return rollout.Signals{StopCode: p.ReasonCode, StopReason: p.Reason}, nil
		}
	}
	releaseSlot, err := s.lease.AcquireConnection(ctx, a.StateChanged)
	if err != nil {
		return signals, err
	}
	defer releaseSlot()
	signals.ProgressSaveDelay = s.load.progressSaveDelay(len(a.State.Members) * len(s.tracker.writeSet()))
	if err := s.updateDesiredState(ctx, a.State); err != nil {
		return signals, err
	}
	if err := s.writeJournal(ctx, a); err != nil || a.State.Outcome != rollout.Running {
		return signals, err
	}
	var superseded rollout.Problem
	if !s.olderRolloutsStopped && !a.State.Stopping {
		if superseded, err = s.sequencer.checkEarlierStages(ctx); err == nil && superseded.ReasonCode == "" {
			superseded, signals.BlockingRolloutID, err = s.sequencer.checkConcurrentRollouts(ctx, a.State)
		}
		if err != nil {
			return signals, err
		}
		s.olderRolloutsStopped = superseded.ReasonCode == "" && signals.BlockingRolloutID == ""
	}
	// The machine counts the age of Orca's poll from the start of this action. Subtract the time since then, so that a
	// slow database does not make the poll look older and pause the rollout.
	elapsed := time.Since(start)
	stored, err := s.journal.RolloutSignals(ctx, s.id)
	releaseSlot() // The circuit breaker's query can be slow, and must not delay the writes of other rollouts.
	signals.OrcaHasPolled, signals.SinceLastOrcaPoll = stored.TaskWasPolled, stored.TimeSinceLastPoll-elapsed
	signals.PipelineIsPaused, signals.SincePauseReport = stored.PipelineIsPaused, stored.TimeSincePauseReport
	stop := journal.StopRequest(stored.StopCode, stored.StopReason)
	switch {
	case stop.ReasonCode != "":
	case superseded.ReasonCode != "":
		stop = superseded
	case a.State.CountMembers(rollout.Pending, rollout.Applying, rollout.Soaking, rollout.Verifying) > 0:
		// A freeze or an open circuit breaker matters only while members still have to be changed, soaked or verified.
		stop = s.guard.StopReason(ctx, s.Spec.Name, a.State.Members, a.State.CountMembers(rollout.Applying) > 0)
	}
	signals.StopCode, signals.StopReason = stop.ReasonCode, stop.Reason
	return signals, err
}

// writeJournal stores the state, or only a heartbeat if the state has not changed.
func (s *saver) writeJournal(ctx context.Context, a rollout.Save) error {
	switch {
	case !s.inJournal:
		if err := s.createJournalRow(ctx, a.State); err != nil {
			return err
		}
		// Also update the row to verify ownership, because an earlier call for this rollout may have created it.
		fallthrough
	case a.StateChanged:
		return s.updateJournalRow(ctx, a)
	}
	return s.lease.Renew(ctx)
}

func (s *saver) createJournalRow(ctx context.Context, state rollout.State) error {
	contents, err := s.newUpdate(state).FindDeletedContents(ctx)
	if err != nil {
		return err
	}
	s.tracker.mu.Lock()
	for _, key := range contents {
		s.tracker.detail.DeletedObjects[key], s.tracker.detail.WriteSet[key] = true, ""
	}
	s.tracker.mu.Unlock()
	if err := s.encodeJournalRow(state); err != nil {
		return err
	}
	if s.lease.Row.EncryptedCommand, err = s.journal.EncryptCommand(s.id, s.commandID); err != nil {
		return err
	}
	s.lease.Row.Age = time.Since(s.requestedAt)
	var otherKeys []string
	if s.selection != nil {
		otherKeys = append(otherKeys, s.selection.Key)
	}
	if err := s.lease.Create(ctx, s.tracker.writeSet(), otherKeys...); err != nil {
		return err
	}
	s.inJournal = true
	if s.onRecorded != nil {
		s.onRecorded()
	}
	return nil
}

func (s *saver) updateJournalRow(ctx context.Context, a rollout.Save) (err error) {
	if err := s.encodeJournalRow(a.State); err != nil {
		return err
	}
	s.tracker.mu.Lock()
	outputs := s.tracker.outputs
	if s.outputsSaved {
		outputs = nil
	}
	s.tracker.mu.Unlock()
	if s.lease.Row.EncryptedOutput, err = s.journal.EncryptOutputs(s.id, outputs); err != nil {
		return err
	}
	save := s.lease.Save
	if a.IsProgressOnly && outputs == nil { // Outputs are saved only once.
		save = s.lease.SaveProgress
	}
	err = save(ctx)
	s.outputsSaved = s.outputsSaved || err == nil && outputs != nil
	return err
}

// encodeJournalRow encodes state and s.tracker.detail into s.lease.Row.
func (s *saver) encodeJournalRow(state rollout.State) error {
	summary := journal.NewSummary(s.Spec.Name, state, s.excludedMembers)
	summary.Diff = s.diff.report
	summary.Application, summary.AutoRollback = s.tracker.detail.Caller.Application, &s.tracker.detail.AutoRollback
	content, err := json.Marshal(summary)
	if err != nil {
		return err
	}
	s.lease.Row.State, s.lease.Row.StartedWaveCount, s.lease.Row.Plan = string(state.Outcome),
		state.StartedWaveCount, string(content)
	for _, m := range state.Members {
		if m.Phase != rollout.Applying {
			continue
		}
		// Record which agent processes serve the member, so that a resumed rollout can query the same process for the
		// results of its steps. This cannot race with an action, because no action runs on the member until this write
		// succeeds.
		if detail := s.tracker.memberDetail(m.Name); detail.StartedAt.IsZero() {
			detail.AgentProcessIDs, detail.StartedAt = s.agentProcessIDs(m.Name), time.Now()
			s.tracker.setMemberDetail(m.Name, detail)
		}
	}
	s.tracker.mu.Lock()
	defer s.tracker.mu.Unlock()
	s.lease.Row.EncryptedDetail, err = s.journal.EncryptDetail(s.id, s.tracker.detail)
	return err
}

// updateDesiredState keeps the group's desired state in step with a rollout. When the first wave starts, it marks the
// rollout's objects as outdated. When the rollout succeeds, it stores their new manifests.
//
// updateDesiredState is idempotent and runs before each journal write. A rollout therefore cannot start or succeed
// until the desired state is updated.
func (s *saver) updateDesiredState(ctx context.Context, state rollout.State) error {
	if state.StartedWaveCount == 0 {
		return nil
	}
	update := s.newUpdate(state)
	if err := s.prepareRollback(ctx, update); err != nil || s.isSync {
		return err
	}
	wasOutdated := update.Detail.ObjectsMarkedOutdated
	changesManifests := wasOutdated || s.HasStep(changesManifest)
	isOutdated := changesManifests && !hasFailedWithoutChange(state)
	var err error
	if isOutdated && !wasOutdated {
		err = update.MarkOutdated(ctx)
	} else if wasOutdated && !isOutdated {
		// Only the owner knows that no member was changed.
		if err = s.lease.Renew(ctx); err == nil {
			err = update.Cancel(ctx)
		}
	}
	if err != nil {
		return err
	}
	s.tracker.mu.Lock()
	s.tracker.detail.ObjectsMarkedOutdated = isOutdated
	s.tracker.mu.Unlock()
	if err := update.RecordVerificationStage(ctx); err != nil || !state.Outcome.Succeeded() {
		return err
	}
	// Write a heartbeat first, so that a newer rollout keeps waiting for this rollout. If a newer rollout has already
	// requested a stop, store nothing, because its desired state takes precedence.
	if err := s.writeJournal(ctx, rollout.Save{}); err != nil {
		return err
	}
	if signals, err := s.journal.RolloutSignals(ctx, s.id); err != nil || signals.StopReason != "" {
		return err
	}
	return update.Commit(ctx)
}

// changesManifest reports whether a step outdates a stored manifest, which a scale, restart, pause or resume does not.
func changesManifest(_ string, step plan.Step) bool {
	return !step.IsRoutine() && step.Op.GetRolloutPause() == nil && step.Op.GetRolloutResume() == nil
}

func hasFailedWithoutChange(state rollout.State) bool {
	hasFailed := state.Outcome != rollout.Running && !state.Outcome.Succeeded()
	return hasFailed && len(state.ChangedNames()) == 0
}

func (s *saver) newUpdate(state rollout.State) *desired.Update {
	s.tracker.mu.Lock()
	defer s.tracker.mu.Unlock()
	d := s.tracker.detail
	d.WriteSet, d.DeletedObjects = maps.Clone(d.WriteSet), maps.Clone(d.DeletedObjects)
	d.Members = maps.Clone(d.Members)
	return &desired.Update{Set: s.Set, State: s.desiredState, RolloutID: s.id, User: s.lease.Row.User, Rollout: state,
		Action: history.ActionOf(s.verb), Detail: d}
}

// prepareRollback stores the previous desired state when the first wave starts. It must run before the rollout changes
// the desired state. The row also tells every bridge that the rollout must be rolled back if it stops.
func (s *saver) prepareRollback(ctx context.Context, update *desired.Update) (err error) {
	if update.Detail.RollbackPrepared {
		return nil
	}
	var previous desired.Snapshot
	if !s.isSync && !update.Detail.ObjectsMarkedOutdated {
		if previous, err = update.Begin(ctx); err != nil {
			return err
		}
	}
	// Use a new writer for each attempt, so that the first row that was committed is kept.
	row := store.PreviousState{RolloutID: s.id, Group: s.Spec.Name, Writer: rand.Text(),
		RollbackPending: update.Detail.AutoRollback}
	if err = s.journal.Previous.Store(ctx, row, previous); errors.Is(err, rollback.ErrTooLarge) {
		// A rollback then only marks the desired state as outdated.
		err = s.journal.Previous.Store(ctx, row, desired.Snapshot{})
	}
	s.tracker.mu.Lock()
	defer s.tracker.mu.Unlock()
	s.tracker.detail.RollbackPrepared = err == nil
	return err
}
