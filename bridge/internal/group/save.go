package group

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/rollout"
)

// This file runs the Save action. The action writes the rollout's state to the journal, and then checks whether the
// rollout must stop or wait.

const (
	// maxConcurrentSaves and maxConcurrentHeartbeats limit the database connections that rollouts use for their
	// journals. Heartbeats have their own limit, so that large writes cannot delay the renewal of leases.
	maxConcurrentSaves, maxConcurrentHeartbeats = 6, 4
	// progressSaveDelayPerRollout and maxProgressSaveDelay determine rollout.Signals.ProgressSaveDelay.
	progressSaveDelayPerRollout, maxProgressSaveDelay = 100 * time.Millisecond, 10 * time.Second
)

// progressSaveDelay grows with the number of rollouts, so that together they save their progress at a constant rate.
func (c *capacity) progressSaveDelay() time.Duration {
	return min(time.Duration(c.runningRollouts.Load()-1)*progressSaveDelayPerRollout, maxProgressSaveDelay)
}

// save writes the rollout's state to the journal. It returns the rollout.Signals, which indicate whether the rollout
// must stop or wait.
func (e *execution) save(ctx context.Context, a rollout.Save) (signals rollout.Signals, err error) {
	ctx, cancel := context.WithTimeout(ctx, journalQueryTimeout)
	defer cancel()
	start, slots := time.Now(), e.groups.capacity.heartbeatSlots
	if a.StateChanged {
		slots = e.groups.capacity.saveSlots
	}
	releaseSlot := sync.OnceFunc(func() { <-slots })
	select {
	case slots <- struct{}{}:
		defer releaseSlot()
	case <-ctx.Done():
		return signals, fmt.Errorf("the database is busy with other rollouts: %w", ctx.Err())
	}
	signals.ProgressSaveDelay = e.groups.capacity.progressSaveDelay()
	if err := e.prepareRollback(ctx, a.State); err != nil {
		return signals, err
	}
	if err := e.updateDesiredState(ctx, a.State); err != nil {
		return signals, err
	}
	if err := e.writeJournal(ctx, a); err != nil || a.State.Outcome != rollout.Running {
		return signals, err
	}
	var superseded string
	if !e.olderRolloutsStopped && !a.State.Stopping {
		if superseded, signals.BlockingRolloutID, err = e.checkConcurrentRollouts(ctx, a.State); err != nil {
			return signals, err
		}
		if superseded == "" {
			if superseded, err = e.checkEarlierStages(ctx); err != nil {
				return signals, err
			}
		}
		e.olderRolloutsStopped = superseded == "" && signals.BlockingRolloutID == ""
	}
	// The machine counts the age of Orca's poll from the start of this action. Subtract the time since then, so that a
	// slow database does not make the poll look older and pause the rollout.
	elapsed := time.Since(start)
	stored, err := e.groups.Journal.RolloutSignals(ctx, e.id)
	releaseSlot() // The circuit breaker's query can be slow, and must not delay the writes of other rollouts.
	signals.OrcaHasPolled, signals.SinceLastOrcaPoll = stored.TaskWasPolled, stored.TimeSinceLastPoll-elapsed
	signals.StopReason = cmp.Or(stored.StopReason, superseded)
	// Check for a freeze or an open circuit breaker only while some members still have to be changed or to soak.
	if signals.StopReason == "" && a.State.CountMembers(rollout.Pending, rollout.Applying, rollout.Soaking) > 0 {
		signals.StopReason = e.groups.stopReason(ctx, e.spec.Name, a.State.Members,
			a.State.CountMembers(rollout.Applying) > 0)
	}
	return signals, err
}

// writeJournal stores the state, or only a heartbeat if the state has not changed.
func (e *execution) writeJournal(ctx context.Context, a rollout.Save) (err error) {
	var owned bool
	switch {
	case !e.inJournal:
		if err := e.createJournalRow(ctx, a.State); err != nil {
			return err
		}
		// Also update the row to verify ownership, because an earlier call for this rollout may have created it.
		fallthrough
	case a.StateChanged:
		owned, err = e.updateJournalRow(ctx, a.State)
	default:
		owned, err = e.groups.Journal.HeartbeatRollout(ctx, e.id, e.journalRow.Owner)
	}
	if err == nil && !owned {
		e.takenOver.Store(true)
		return errTakenOver
	}
	return err
}

func (e *execution) createJournalRow(ctx context.Context, state rollout.State) (err error) {
	if err := e.encodeJournalRow(state); err != nil {
		return err
	}
	if e.journalRow.EncryptedCommand, err = e.groups.Encrypter.Encrypt(rolloutEncryptionContext(e.id),
		e.commandID); err != nil {
		return err
	}
	e.journalRow.Age = time.Since(e.requestedAt)
	if err := e.groups.Journal.CreateRollout(ctx, e.journalRow,
		slices.Sorted(maps.Keys(e.claimedObjects()))...); err != nil {
		return err
	}
	e.inJournal = true
	if e.onRecorded != nil {
		e.onRecorded()
	}
	return nil
}

func (e *execution) updateJournalRow(ctx context.Context, state rollout.State) (owned bool, err error) {
	if err := e.encodeJournalRow(state); err != nil {
		return false, err
	}
	e.mu.Lock()
	outputs := e.outputs
	if e.outputsSaved {
		outputs = nil
	}
	e.mu.Unlock()
	if e.journalRow.EncryptedOutput, err = e.groups.encryptOutputs(e.id, outputs); err != nil {
		return false, err
	}
	e.journalRow.SaveSequence++
	owned, err = e.groups.Journal.SaveRollout(ctx, e.journalRow)
	if err == nil && outputs != nil {
		e.mu.Lock()
		e.outputsSaved = true
		e.mu.Unlock()
	}
	return owned, err
}

// encodeJournalRow encodes state and e.detail into e.journalRow.
func (e *execution) encodeJournalRow(state rollout.State) error {
	summary := newRolloutSummary(e.spec.Name, state, e.excludedMembers)
	summary.Diff = e.diff.report
	summary.Application, summary.AutoRollback = e.detail.Caller.Application, &e.detail.AutoRollback
	content, err := json.Marshal(summary)
	if err != nil {
		return err
	}
	e.journalRow.State, e.journalRow.StartedWaveCount, e.journalRow.Plan = string(state.Outcome),
		state.StartedWaveCount, string(content)
	for _, m := range state.Members {
		if m.Phase != rollout.Applying {
			continue
		}
		// Record which agent processes serve the member, so that a resumed rollout can query the same process for the
		// results of its steps. This cannot race with an action, because no action runs on the member until this write
		// succeeds.
		if detail := e.memberDetail(m.Name); detail.StartedAt.IsZero() {
			detail.AgentProcessIDs, detail.StartedAt = e.groups.AgentProcessIDs(m.Name), time.Now()
			e.setMemberDetail(m.Name, detail)
		}
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.journalRow.EncryptedDetail, err = e.groups.encryptDetail(e.id, e.detail)
	return err
}
