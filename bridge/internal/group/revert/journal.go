package revert

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file keeps a rollback's row in the journal up to date.

// acquireRow makes this run the owner of the rollback's row. It returns journal.ErrTakenOver if another run was faster.
func (r *rollbackRun) acquireRow(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, journal.QueryTimeout)
	defer cancel()
	if err := r.encodeRow(); err != nil {
		return err
	}
	switch {
	case r.existing == nil:
		err = r.lease.Create(ctx, r.detail.WriteSet)
	case r.existing.IsUnfinished():
		// Skip a save that the previous owner may have made since.
		r.lease.Row.SaveSequence = r.existing.Row.SaveSequence + 1
		r.Log.Warn("resuming a rollback that was interrupted", "group", r.target.Row.Group, "rollout", r.RolloutID)
		err = r.lease.TakeOver(ctx, r.existing.Row.Owner, r.lease.Row.State)
	default:
		err = r.lease.Reopen(ctx, r.existing.Row.Owner)
	}
	if err != nil {
		return err
	}
	r.isSaved = false
	if _, err := r.save(ctx); err != nil {
		return err
	}
	return r.Journal.ClearPendingRollback(ctx, r.RolloutID)
}

// keepLease saves the progress until done is closed, and calls stop if someone requests a stop. It returns an error if
// the rollback must be suspended.
func (r *rollbackRun) keepLease(ctx context.Context, done <-chan struct{}, stop context.CancelCauseFunc) error {
	ticker := time.NewTicker(rollbackHeartbeatInterval)
	defer ticker.Stop()
	savedAt := time.Now()
	for {
		r.mu.Lock()
		line := r.report.Summary()
		r.mu.Unlock()
		r.reportProgress(line)
		select {
		case <-done:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		case <-ticker.C:
		}

		stopReason, err := r.save(ctx)
		if err != nil {
			if errors.Is(err, journal.ErrTakenOver) || time.Since(savedAt) > rollout.JournalOutageTimeout {
				return err
			}
			continue
		}
		savedAt = time.Now()
		if stopReason != "" {
			stop(errors.New(stopReason))
		}
	}
}

// save writes the report or a heartbeat to the journal. It renews the lease, or returns why the rollback must stop.
func (r *rollbackRun) save(ctx context.Context) (stopReason string, err error) {
	ctx, cancel := context.WithTimeout(ctx, journal.QueryTimeout)
	defer cancel()
	sentAt := time.Now()
	r.mu.Lock()
	wasSaved := r.isSaved
	r.isSaved = true
	r.mu.Unlock()

	signals, err := r.writeRow(ctx, !wasSaved)

	r.mu.Lock()
	defer r.mu.Unlock()
	if err != nil {
		r.isSaved = false
	} else if signals.StopReason == "" {
		r.leaseStartedAt = sentAt
	}
	if signals.StopCode == reasoncode.Aborted {
		r.abortReason = signals.StopReason
	}
	return signals.StopReason, err
}

func (r *rollbackRun) writeRow(ctx context.Context, hasChanged bool) (signals store.RolloutSignals, err error) {
	release, err := r.lease.AcquireConnection(ctx, hasChanged)
	if err != nil {
		return signals, err
	}
	defer release()

	if hasChanged {
		err = r.saveReport(ctx)
	} else {
		err = r.lease.Renew(ctx)
	}
	if err != nil {
		return signals, err
	}
	return r.Journal.RolloutSignals(ctx, r.lease.Row.ID)
}

func (r *rollbackRun) saveReport(ctx context.Context) error {
	if err := r.encodeRow(); err != nil {
		return err
	}
	return r.lease.Save(ctx)
}

// encodeRow encodes the report into the row of the lease.
func (r *rollbackRun) encodeRow() error {
	r.mu.Lock()
	report := r.report
	report.Members = slices.Clone(report.Members)
	r.mu.Unlock()

	state := asRolloutState(&report)
	content, err := encodeSummary(journal.Summary{State: &state, Rollback: &report})
	if err != nil {
		return err
	}
	r.lease.Row.State = string(state.Outcome)
	r.lease.Row.Plan = string(content)
	r.lease.Row.EncryptedDetail, err = r.Journal.EncryptJSON(r.lease.Row.ID, r.detail)
	return err
}

// asRolloutState describes a rollback as a rollout with one wave, from which other rollouts learn which members the
// rollback changes.
func asRolloutState(report *rollback.Report) rollout.State {
	state := rollout.State{StartedWaveCount: 1, Outcome: rollout.Running}
	switch report.State {
	case rollback.Complete:
		state.Outcome = rollout.Complete
	case rollback.Incomplete:
		state.Outcome = rollout.Stopped
	}
	for _, m := range report.Members {
		if m.State != rollback.MemberNotRestored || len(m.Objects) > 0 {
			state.Members = append(state.Members, rollout.Member{Name: m.Name, Wave: 1, Phase: rollout.Applied,
				Changed: true})
		}
	}
	return state
}

// encodeSummary encodes a summary. If it is too large, its report loses the removed dependents, and then all objects.
func encodeSummary(summary journal.Summary) ([]byte, error) {
	content, err := json.Marshal(summary)
	if len(content) <= maxReportBytes {
		return content, err
	}

	summary.Rollback.OmitObjects(func(o rollback.ObjectResult) bool {
		return o.IsDependent && o.State == rollback.Removed
	})
	content, err = json.Marshal(summary)
	if len(content) <= maxReportBytes {
		return content, err
	}

	summary.Rollback.OmitObjects(func(rollback.ObjectResult) bool { return true })
	return json.Marshal(summary)
}

// awaitLease waits until the journal allows a write. It returns an error if the rollback has been stopped.
func (r *rollbackRun) awaitLease(ctx context.Context) error {
	for ctx.Err() == nil {
		r.mu.Lock()
		hasLease := time.Since(r.leaseStartedAt) <= rollout.LeaseTTL
		r.mu.Unlock()
		if hasLease {
			return nil
		}
		_ = backoff.Sleep(ctx, rollout.TickInterval) // The loop checks ctx.
	}
	return ctx.Err()
}
