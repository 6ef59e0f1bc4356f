package dynamic

import (
	"cmp"
	"context"
	"strconv"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/truncate"
)

// accountFromRow converts a row to the state machine's Account.
func accountFromRow(row store.DynamicAccount) Account {
	return Account{
		Name:             row.Name,
		State:            State(row.State),
		Zone:             row.Zone,
		IsTeamOwned:      isTeamOwned(row),
		Placement:        row.Placement,
		Agent:            row.Agent,
		Revision:         row.Revision,
		PreviousRevision: row.PreviousRevision,
		Attempt:          row.Attempt,
		FailureCount:     row.FailureCount,
		FailedPlacements: row.FailedPlacements,
		Reason:           row.Reason,
		ReasonCode:       row.ReasonCode,
	}
}

// withAccountState returns row with the state machine's fields copied from a.
func withAccountState(row store.DynamicAccount, a Account) store.DynamicAccount {
	row.State, row.Placement, row.Agent, row.Revision, row.PreviousRevision = string(a.State), a.Placement, a.Agent,
		a.Revision, a.PreviousRevision
	row.Attempt, row.FailureCount, row.FailedPlacements = a.Attempt, a.FailureCount, a.FailedPlacements
	row.Reason, row.ReasonCode = a.Reason, a.ReasonCode
	if runes := []rune(row.Reason); len(runes) > maxReasonLength {
		row.Reason = string(runes[:maxReasonLength-1]) + "…"
	}
	return row
}

// applyEvent applies an event to the given version of a row, and reports whether it wrote the row. It returns false if
// the event changes nothing, or if another bridge wrote the row first.
func (s *Service) applyEvent(ctx context.Context, row store.DynamicAccount, e Event, actorName string) (bool, error) {
	r, err := Step(accountFromRow(row), e)
	if err != nil || !r.Changed {
		return false, err
	}
	next := withAccountState(row, r.Account)
	next.IsProgressOnly = !e.Kind.isUserRequest()
	done, err := s.writeRow(ctx, row, next, nil, r)
	if err != nil || !done {
		return false, err
	}
	s.auditTransition(ctx, actorName, e.Kind, row, next)
	if e.Kind == TimerExpired && (next.State == string(Deactivating) || next.State == string(Deleting)) &&
		r.TimerDelay == RemovalTimeout {
		s.mu.Lock()
		s.acquiredRemovals[row.Name] = row.Version + 1
		s.mu.Unlock()
	}
	return true, nil
}

// writeRow stores the result of an event if the row's version is unchanged. It reports whether the row was written.
func (s *Service) writeRow(ctx context.Context, row, next store.DynamicAccount, encrypted []byte, r StepResult) (bool,
	error) {
	var done bool
	var err error
	if r.Deleted {
		done, err = s.opts.Store.DeleteDynamicAccount(ctx, row.Name, row.Version)
	} else {
		done, err = s.opts.Store.UpdateDynamicAccount(ctx, next, encrypted, timerMillis(r.TimerDelay),
			row.State != next.State)
	}
	if err != nil || !done {
		return done, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	defer s.notifyChanged()
	s.writeSeq++
	s.lastWriteSeq[row.Name] = s.writeSeq
	if r.Deleted {
		delete(s.rows, row.Name)
		delete(s.assignmentResults, row.Name)
		return true, nil
	}
	next.Version++
	next.EncryptedPreviousRevision = nil
	next.IsProgressOnly = false
	clock := s.databaseTime()
	if next.DueAt = 0; r.TimerDelay >= 0 {
		next.DueAt = clock + r.TimerDelay.Milliseconds()
	}
	if row.State != next.State {
		next.StateChangedAt = clock
	}
	s.putIfNewer(next)
	return true, nil
}

// databaseTime returns an estimate of the database clock, in milliseconds. The caller must hold s.mu.
func (s *Service) databaseTime() int64 { return time.Now().UnixMilli() + s.clockOffsetMillis }

func timerMillis(d time.Duration) int64 {
	if d < 0 {
		return -1
	}
	return d.Milliseconds()
}

// auditTransition records a transition in the log and in the audit log.
func (s *Service) auditTransition(ctx context.Context, actorName string, kind EventKind, before,
	after store.DynamicAccount) {
	if before.State == after.State && before.Reason == after.Reason && kind == TimerExpired {
		return // Nothing to record: the bridge only restarted the account's timer.
	}
	s.opts.Log.Info("dynamic account updated", "account", before.Name, "event", string(kind), "from", before.State,
		"to", after.State, "place", after.Placement, "revision", after.Revision, "reason", after.Reason, "actor",
		actorName)
	detail := before.State + " → " + after.State + " revision=" + strconv.FormatUint(after.Revision, 10)
	if after.Placement != "" {
		detail += " place=" + after.Placement
	}
	entry := store.AuditEntry{
		Actor:       truncate.Text(actorName, 255),
		Bridge:      truncate.Text(s.opts.BridgeName, 190),
		Action:      "dynamic." + string(kind),
		Target:      before.Name,
		Detail:      truncate.Text(detail, 2048),
		Outcome:     truncate.Text(cmp.Or(after.Reason, "ok"), 1024),
		OutcomeCode: cmp.Or(after.ReasonCode, reasoncode.Succeeded),
	}
	if err := s.opts.Store.AddAuditEntry(ctx, entry); err != nil {
		s.opts.Log.Warn("failed to write to the audit trail; the entry is recorded only in this log", "account", before.Name,
			"error", err)
	}
}
