package group

import (
	"cmp"
	"context"
	"encoding/json"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/rollout"
)

// This file runs the Save action. The action writes the rollout's state to the journal, and then checks whether the
// rollout must stop or wait.

// saver runs the Save actions of a rollout. Its fields need no lock, because only one Save runs at a time.
type saver struct {
	*execution

	load                    *load
	excludedMembers         []string
	inJournal, outputsSaved bool
	// olderRolloutsStopped is true once no older rollout of the same objects can still change members.
	olderRolloutsStopped bool
}

// save writes the rollout's state to the journal. It returns the rollout.Signals, which indicate whether the rollout
// must stop or wait.
func (s *saver) save(ctx context.Context, a rollout.Save) (signals rollout.Signals, err error) {
	ctx, cancel := context.WithTimeout(ctx, journalQueryTimeout)
	defer cancel()
	start := time.Now()
	releaseSlot, err := s.lease.AcquireConnection(ctx, a.StateChanged)
	if err != nil {
		return signals, err
	}
	defer releaseSlot()
	signals.ProgressSaveDelay = s.load.progressSaveDelay()
	if err := s.prepareRollback(ctx, a.State); err != nil {
		return signals, err
	}
	if err := s.updateDesiredState(ctx, a.State); err != nil {
		return signals, err
	}
	if err := s.writeJournal(ctx, a); err != nil || a.State.Outcome != rollout.Running {
		return signals, err
	}
	var superseded string
	if !s.olderRolloutsStopped && !a.State.Stopping {
		order := sequencer{s.execution}
		if superseded, signals.BlockingRolloutID, err = order.checkConcurrentRollouts(ctx, a.State); err != nil {
			return signals, err
		}
		if superseded == "" {
			if superseded, err = order.checkEarlierStages(ctx); err != nil {
				return signals, err
			}
		}
		s.olderRolloutsStopped = superseded == "" && signals.BlockingRolloutID == ""
	}
	// The machine counts the age of Orca's poll from the start of this action. Subtract the time since then, so that a
	// slow database does not make the poll look older and pause the rollout.
	elapsed := time.Since(start)
	stored, err := s.Journal.RolloutSignals(ctx, s.id)
	releaseSlot() // The circuit breaker's query can be slow, and must not delay the writes of other rollouts.
	signals.OrcaHasPolled, signals.SinceLastOrcaPoll = stored.TaskWasPolled, stored.TimeSinceLastPoll-elapsed
	signals.StopReason = cmp.Or(stored.StopReason, superseded)
	// Check for a freeze or an open circuit breaker only while some members still have to be changed or to soak.
	if signals.StopReason == "" && a.State.CountMembers(rollout.Pending, rollout.Applying, rollout.Soaking) > 0 {
		signals.StopReason = s.Guard.stopReason(ctx, s.spec.Name, a.State.Members,
			a.State.CountMembers(rollout.Applying) > 0)
	}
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
		return s.updateJournalRow(ctx, a.State)
	}
	return s.lease.Renew(ctx)
}

func (s *saver) createJournalRow(ctx context.Context, state rollout.State) (err error) {
	if err := s.encodeJournalRow(state); err != nil {
		return err
	}
	if s.lease.Row.EncryptedCommand, err = s.Journal.encryptCommand(s.id, s.commandID); err != nil {
		return err
	}
	s.lease.Row.Age = time.Since(s.requestedAt)
	if err := s.lease.Create(ctx, s.claimedObjects()); err != nil {
		return err
	}
	s.inJournal = true
	if s.onRecorded != nil {
		s.onRecorded()
	}
	return nil
}

func (s *saver) updateJournalRow(ctx context.Context, state rollout.State) (err error) {
	if err := s.encodeJournalRow(state); err != nil {
		return err
	}
	s.mu.Lock()
	outputs := s.outputs
	if s.outputsSaved {
		outputs = nil
	}
	s.mu.Unlock()
	if s.lease.Row.EncryptedOutput, err = s.Journal.encryptOutputs(s.id, outputs); err != nil {
		return err
	}
	err = s.lease.Save(ctx)
	s.outputsSaved = s.outputsSaved || err == nil && outputs != nil
	return err
}

// encodeJournalRow encodes state and s.detail into s.lease.Row.
func (s *saver) encodeJournalRow(state rollout.State) error {
	summary := newRolloutSummary(s.spec.Name, state, s.excludedMembers)
	summary.Diff = s.diff.report
	summary.Application, summary.AutoRollback = s.detail.Caller.Application, &s.detail.AutoRollback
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
		if detail := s.memberDetail(m.Name); detail.StartedAt.IsZero() {
			detail.AgentProcessIDs, detail.StartedAt = s.Pool.AgentProcessIDs(m.Name), time.Now()
			s.setMemberDetail(m.Name, detail)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lease.Row.EncryptedDetail, err = s.Journal.encryptDetail(s.id, s.detail)
	return err
}
