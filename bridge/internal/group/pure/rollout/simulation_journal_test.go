package rollout

import (
	"cmp"
	"time"
)

// This file models the journal and how package group uses it (save.go and order.go).

const (
	// queryTimeout limits one round of statements.
	queryTimeout = 10 * time.Second

	abortReason      = "aborted"
	freezeReason     = "frozen"
	supersededReason = "superseded"
)

// row is a rollout in the journal.
type row struct {
	owner                *owner
	state                State
	stopReason           string
	stoppedAt, updatedAt time.Duration
	// unchecked reports that checkJournal has not seen the row since it, or a member, changed.
	unchecked bool
}

// statement is one round trip to the database. Without replied, the database runs the statement but the bridge gets an
// error. The statement returns false to end the round with an error.
type statement func(replied bool) bool

// query runs statements one after another, with other events in between.
func (o *owner) query(deadline time.Duration, statements []statement, done func(ok bool)) {
	w := o.w
	w.after(w.randomDuration(w.maxQueryDelay), func() {
		down := w.now < w.databaseDownUntil
		switch {
		case o.crashed:
		case down || w.now < o.partitionedUntil:
			if down && w.losesReplies && w.now >= o.partitionedUntil {
				statements[0](false)
			}
			w.after(oneOf(w, 0, deadline-w.now), func() { done(false) })
		case !statements[0](true):
			done(false)
		case len(statements) == 1:
			w.after(w.randomDuration(w.maxQueryDelay), func() { done(true) })
		default:
			o.query(deadline, statements[1:], done)
		}
	})
}

// takeOver makes o the owner of an unfinished rollout. It reports the row, which is nil for a new rollout.
func (o *owner) takeOver(done func(found *row, ok bool)) {
	var found *row
	r := o.r
	find := func(bool) bool {
		if r.row != nil {
			found = new(*r.row)
		}
		return true
	}
	take := func(bool) bool {
		if found != nil && r.row.owner == found.owner && r.row.state.Outcome == Running {
			r.row.owner, r.row.updatedAt = o, o.w.now
		}
		return true
	}
	findAgain := func(bool) bool {
		return found == nil || find(true) && (found.owner == o || found.state.Outcome != Running)
	}
	o.query(o.w.now+queryTimeout, []statement{find, take, findAgain}, func(ok bool) { done(found, ok) })
}

func (o *owner) save(a Save, done func(Signals, bool)) {
	w, r := o.w, o.r
	o.checkSuccess(a.State)
	for _, member := range a.State.Members {
		if t := r.targets[member.Name]; member.Phase == Applying && t.waveProcess == 0 {
			t.waveProcess = t.process
		}
	}
	var signals Signals
	statements := make([]statement, 0, 4)
	if !o.recorded {
		a.StateChanged = true
		statements = append(statements, func(replied bool) bool {
			if r.row == nil {
				r.row = &row{owner: o, state: a.State, updatedAt: w.now, unchecked: true}
			}
			o.recorded = replied
			return true
		})
	}
	statements = append(statements, func(replied bool) bool { return o.write(a, replied) })
	if a.State.Outcome == Running && !o.ordered && !a.State.Stopping {
		statements = append(statements, func(replied bool) bool {
			signals.StopReason, signals.BlockingRolloutID = o.order()
			o.ordered = replied && signals.StopReason == "" && signals.BlockingRolloutID == ""
			return true
		})
	}
	if a.State.Outcome == Running {
		statements = append(statements, func(bool) bool {
			if signals.OrcaHasPolled = r.polledAt != 0; signals.OrcaHasPolled {
				signals.SinceLastOrcaPoll = w.now - r.polledAt
			}
			signals.PipelineIsPaused, signals.SincePauseReport = r.stage.pausedAt > r.polledAt, w.now-r.stage.pausedAt
			signals.StopReason = cmp.Or(r.row.stopReason, signals.StopReason)
			if signals.StopReason == "" && w.frozenSince != 0 &&
				a.State.CountMembers(Pending, Applying, Soaking, Verifying) > 0 {
				signals.StopReason = freezeReason
			}
			return true
		})
	}
	o.query(w.now+queryTimeout, statements, func(ok bool) { done(signals, ok) })
}

// write stores a state or a heartbeat, unless another owner has taken the rollout over.
func (o *owner) write(a Save, replied bool) (owned bool) {
	stored := o.r.row
	if stored.owner != o {
		o.w.reached[fencedOwner]++
		o.takenOver = o.takenOver || replied
		return false
	}
	if stored.updatedAt = o.w.now; a.StateChanged {
		stored.state, stored.unchecked = a.State, true
		o.deleteJobs(a.State)
		if !replied {
			o.w.reached[ambiguousCommit]++
		}
	}
	return true
}

// order compares the rollout with the others, all of which change the same object.
func (o *owner) order() (superseded, blockedBy string) {
	w := o.w
	for _, other := range w.requests {
		switch stored := other.row; {
		case other == o.r || stored == nil || stored.state.Outcome == Rejected || !overlap(o.r.row.state, stored.state):
		case other.index > o.r.index:
			w.reached[yieldedToNewerRollout]++
			return supersededReason, ""
		case stored.state.Outcome != Running:
		case stored.stopReason == "" || w.now-stored.updatedAt < OwnerHeartbeatTimeout:
			w.reached[blockedByOlderRollout]++
			w.requestStop(other, supersededReason)
			blockedBy = other.id
		default:
			w.reached[passedSilentRollout]++
		}
	}
	return "", blockedBy
}

func overlap(a, b State) bool {
	for i := range a.Members {
		if a.Members[i].Wave > 0 && b.Members[i].Wave > 0 {
			return true
		}
	}
	return false
}

func (w *world) requestStop(r *request, reason string) {
	if r.row != nil && r.row.state.Outcome == Running && r.row.stopReason == "" {
		w.logf("the journal asks %s to stop: %s", r.id, reason)
		r.row.stopReason, r.row.stoppedAt = reason, w.now
	}
}
