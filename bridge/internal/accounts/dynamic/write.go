package dynamic

import (
	"context"
	"strconv"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/truncate"
)

// account is a row as the machine sees it.
func account(row store.Dynamic) Account {
	return Account{
		Name:     row.Name,
		State:    State(row.State),
		Zone:     row.Zone,
		Place:    row.Place,
		Agent:    row.Agent,
		Revision: row.Revision,
		Former:   row.Former,
		Attempt:  row.Attempt,
		Failures: row.Failures,
		Tried:    row.Tried,
		Reason:   row.Reason,
	}
}

// merged is a row as the machine left it.
func merged(row store.Dynamic, a Account) store.Dynamic {
	row.State, row.Place, row.Agent, row.Revision, row.Former = string(a.State), a.Place, a.Agent, a.Revision, a.Former
	row.Attempt, row.Failures, row.Tried, row.Reason = a.Attempt, a.Failures, a.Tried, a.Reason
	if runes := []rune(row.Reason); len(runes) > maximumReason {
		row.Reason = string(runes[:maximumReason-1]) + "…"
	}
	return row
}

// apply lets an event happen to a row as it was read. It tells whether it did: another bridge may have been first.
func (s *Service) apply(ctx context.Context, row store.Dynamic, e Event, who string) (bool, error) {
	r, err := Step(account(row), e)
	if err != nil || !r.Changed {
		return false, err
	}
	next := merged(row, r.Account)
	done, err := s.write(ctx, row, next, nil, r)
	if err != nil || !done {
		return false, err
	}
	s.trail(ctx, who, e.Kind, row, next)
	if e.Kind == Due && (next.State == string(Deactivating) || next.State == string(Deleting)) && r.Due == LeaveTime {
		s.mu.Lock()
		s.claims[row.Name] = row.Version + 1
		s.mu.Unlock()
	}
	return true, nil
}

// write stores what an event made of a row, if it still is of that version.
func (s *Service) write(ctx context.Context, row, next store.Dynamic, sealed []byte, r Result) (bool, error) {
	var done bool
	var err error
	if r.Gone {
		done, err = s.o.Store.DeleteDynamic(ctx, row.Name, row.Version)
	} else {
		done, err = s.o.Store.PutDynamic(ctx, next, sealed, milliseconds(r.Due), row.State != next.State)
	}
	if err != nil || !done {
		return done, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	defer s.announce()
	s.writes++
	s.local[row.Name] = s.writes
	if r.Gone {
		delete(s.rows, row.Name)
		delete(s.answers, row.Name)
		return true, nil
	}
	next.Version++
	next.FormerSealed = nil
	clock := s.clock()
	if next.Due = 0; r.Due >= 0 {
		next.Due = clock + r.Due.Milliseconds()
	}
	if row.State != next.State {
		next.Changed = clock
	}
	s.put(next)
	return true, nil
}

// clock is the database's, about. The lock is held.
func (s *Service) clock() int64 { return time.Now().UnixMilli() + s.offset }

func milliseconds(d time.Duration) int64 {
	if d < 0 {
		return -1
	}
	return d.Milliseconds()
}

// trail notes a transition in the log and in the audit trail.
func (s *Service) trail(ctx context.Context, who string, kind Kind, before, after store.Dynamic) {
	if before.State == after.State && before.Reason == after.Reason && kind == Due {
		return // a bridge goes on with what it does
	}
	s.o.Log.Info("dynamic account updated", "account", before.Name, "event", string(kind), "from", before.State,
		"to", after.State, "place", after.Place, "revision", after.Revision, "reason", after.Reason, "actor", who)
	detail := before.State + " → " + after.State + " revision=" + strconv.FormatUint(after.Revision, 10)
	if after.Place != "" {
		detail += " place=" + after.Place
	}
	outcome := "ok"
	if after.Reason != "" {
		outcome = after.Reason
	}
	entry := store.Audit{
		Actor:   truncate.Text(who, 255),
		Bridge:  truncate.Text(s.o.Bridge, 190),
		Action:  "dynamic." + string(kind),
		Target:  before.Name,
		Detail:  truncate.Text(detail, 2048),
		Outcome: truncate.Text(outcome, 1024),
	}
	if err := s.o.Store.PutAudit(ctx, entry); err != nil {
		s.o.Log.Warn("failed to write to the audit trail; the entry is recorded only in this log", "account", before.Name,
			"error", err)
	}
}
