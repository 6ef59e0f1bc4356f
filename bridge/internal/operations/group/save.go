package group

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/operations/group/rollout"
)

// This file runs the Save action: it writes the state to the journal and reads the signals to stop or wait.

// save writes a state to the journal and returns the signals for the machine.
func (e *execution) save(ctx context.Context, a rollout.Save) (signals rollout.Signals, err error) {
	ctx, cancel := context.WithTimeout(ctx, journalQueryTimeout)
	defer cancel()
	if err := e.updateDesiredState(ctx, a.State); err != nil {
		return signals, err
	}
	if err := e.writeJournal(ctx, a); err != nil || a.State.Outcome != rollout.Running {
		return signals, err
	}
	var superseded string
	if !e.unblocked && !a.State.Stopping {
		if superseded, signals.BlockedBy, err = e.checkConcurrentRollouts(ctx, a.State); err != nil {
			return signals, err
		}
		e.unblocked = superseded == "" && signals.BlockedBy == ""
	}
	stored, err := e.g.Journal.RolloutSignals(ctx, e.id)
	signals.Polled, signals.PollAge = stored.Polled, stored.PollAge
	signals.Stop = cmp.Or(stored.StopReason, superseded)
	// Check for a freeze or an open circuit breaker only while some members still have to be changed.
	if signals.Stop == "" && a.State.Count(rollout.Pending, rollout.Applying) > 0 {
		signals.Stop = e.g.stopReason(ctx, e.spec.Name, a.State.Members, a.State.Count(rollout.Applying) > 0)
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
	case a.Changed:
		owned, err = e.updateJournalRow(ctx, a.State)
	default:
		owned, err = e.g.Journal.HeartbeatRollout(ctx, e.id, e.row.Owner)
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
	if e.row.Command, err = e.g.Encrypter.Encrypt(rolloutEncryptionContext(e.id), e.commandID); err != nil {
		return err
	}
	e.row.Age = time.Since(e.requestedAt)
	if err := e.g.Journal.CreateRollout(ctx, e.row, slices.Sorted(maps.Keys(e.claims()))...); err != nil {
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
	if e.row.Output, err = e.g.encryptOutputs(e.id, outputs); err != nil {
		return false, err
	}
	e.row.Sequence++
	owned, err = e.g.Journal.SaveRollout(ctx, e.row)
	if err == nil && outputs != nil {
		e.mu.Lock()
		e.outputsSaved = true
		e.mu.Unlock()
	}
	return owned, err
}

// encodeJournalRow encodes state and e.detail into e.row.
func (e *execution) encodeJournalRow(state rollout.State) error {
	content, err := json.Marshal(newRolloutSummary(e.spec.Name, state, e.excludedMembers))
	if err != nil {
		return err
	}
	e.row.State, e.row.Waves, e.row.Plan = string(state.Outcome), state.Started, string(content)
	for _, m := range state.Members {
		if m.Phase != rollout.Applying {
			continue
		}
		// Record the member's agent processes for a later resume. This cannot race with an action, because no action
		// runs on the member until this write succeeds.
		if detail := e.memberDetail(m.Name); detail.StartedAt.IsZero() {
			detail.Processes, detail.StartedAt = e.g.AgentProcesses(m.Name), time.Now()
			e.setMemberDetail(m.Name, detail)
		}
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.row.Detail, err = e.g.encryptJSON(e.id, e.detail)
	return err
}
