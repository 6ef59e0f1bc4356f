package dynamic

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// State is where an account is in its life. The names are those of the Armory Scale Agent.
type State string

// The states.
const (
	// Inactive is known and given to nobody.
	Inactive State = "INACTIVE"
	// ToMigrate waits until agents are chosen for it.
	ToMigrate State = "TO_MIGRATE"
	// Activating was given to agents, none of which has declared it yet.
	Activating State = "ACTIVATING"
	// Active is served.
	Active State = "ACTIVE"
	// ToDeactivate and Deactivating are on the way out of Clouddriver; the definition stays.
	ToDeactivate State = "TO_DEACTIVATE"
	Deactivating State = "DEACTIVATING"
	// Failed could not be activated, and is tried again.
	Failed State = "FAILED"
	// Deleting is on the way out of Clouddriver with its definition; DeleteFailed is tried again.
	Deleting     State = "DELETING"
	DeleteFailed State = "DELETE_FAILED"
	// Orphaned was served by agents that are all gone. It stays in Clouddriver.
	Orphaned State = "ORPHANED"
	// gone is no state: the row is deleted.
	deleted State = "(gone)"
)

// States lists the states in the order in which they are documented.
func States() []State {
	return []State{Inactive, ToMigrate, Activating, Active, Orphaned, Failed, ToDeactivate, Deactivating, Deleting,
		DeleteFailed}
}

// Settled tells whether nothing more happens to an account by itself soon.
func (s State) IsSettled() bool {
	return s == Inactive || s == Active || s == Failed || s == Orphaned || s == DeleteFailed
}

// Leaving tells whether an account is on its way out of Clouddriver, which has it by itself again, if at all.
func (s State) IsLeaving() bool {
	return s == ToDeactivate || s == Deactivating || s == Deleting || s == DeleteFailed
}

// wanted tells whether agents of its place have such an account.
func (s State) isAssigned() bool { return s == Activating || s == Active || s == Orphaned }

// Kind is what happened.
type EventKind string

// The events. The first four are people's.
const (
	Activate   EventKind = "activate"
	Deactivate EventKind = "deactivate"
	Replace    EventKind = "replace"
	Delete     EventKind = "delete"
	// Chosen: agents were found that may have it. NoAgent: there are none.
	PlacementChosen EventKind = "chosen"
	NoAgent         EventKind = "no agent"
	// Served: an agent has declared it at the present revision. Refused: one said why it does not. Unserved: nobody
	// serves it any more.
	Served   EventKind = "served"
	Rejected EventKind = "refused"
	Unserved EventKind = "unserved"
	// Due: the time that the state was given is over.
	Due EventKind = "due"
	// Left: it is out of Clouddriver. LeaveFailed: that did not work.
	Removed       EventKind = "left"
	RemovalFailed EventKind = "leave failed"
)

// Kinds lists the events in the order in which they are documented.
func EventKinds() []EventKind {
	return []EventKind{Activate, Deactivate, Replace, Delete, PlacementChosen, NoAgent, Served, Rejected, Unserved, Due,
		Removed, RemovalFailed}
}

// Event is something that happened to an account.
type Event struct {
	Kind EventKind
	// Place of Chosen.
	Placement string
	// Agent of Served.
	Agent string
	// Reason of NoAgent, Refused and LeaveFailed, for people.
	Reason string
	// Revision of Served and Refused: one about another revision than the present one means nothing. That of Replace is
	// the least that the next may have: the database's clock, so that a restored database gives none twice.
	Revision uint64
}

// Account is what the machine knows of an account.
type Account struct {
	Name  string
	State State
	// Zone is the only one whose agents may have it; "": any.
	Zone string
	// Place is who has it, or had it last; Agent declared it last.
	Placement, Agent string
	Revision         uint64
	// Former is the revision that agents served before the last change, until one serves the present one; 0: there is
	// none.
	PreviousRevision uint64
	// Attempt rises each time that it is given to agents; Failures counts those in a row that failed.
	Attempt, Failures int
	// Tried are the places that failed in this round.
	FailedPlacements []string
	// Reason says why the account is not as it should be; "": it is.
	Reason string
}

// Times of the machine. Constants: nobody needs others, and a test of the shell sets them aside by events.
const (
	// never: nothing is due until something happens.
	noTimer = time.Duration(-1)
	// ActivateTime is how long the agents of a place have to declare an account.
	ActivationTimeout = 20 * time.Second
	// LeaveTime is how long a bridge may work on an account's leaving; then another one takes over.
	RemovalTimeout = 30 * time.Second
	// OrphanTime is how long an account waits for its own agents before others are looked for.
	OrphanTimeout = time.Minute
	// LingerTime is how long agents keep an account that leaves, for what Clouddriver had begun before it heard of
	// that. A busy one takes many seconds to load its accounts, and as many from a task's begin to its first command.
	DrainPeriod = 15 * time.Second
	// firstRetry doubles with each failure up to lastRetry.
	minRetryDelay = 5 * time.Second
	maxRetryDelay = 5 * time.Minute
)

// ErrNotNow says that a person's wish does not go with the account's state.
var ErrInvalidState = errors.New("operation not allowed")

// Result is what an event brought about.
type Result struct {
	Account Account
	// Changed: the account is not as it was, or its time begins anew.
	Changed bool
	// Due is when it is looked at next; negative: when something happens.
	DueAfter time.Duration
	// Gone: the row is to be deleted.
	Deleted bool
}

// Step applies an event. It fails with ErrNotNow for wishes of people only; what else does not fit changes nothing.
func Step(a Account, e Event) (Result, error) {
	t, ok := transitions[a.State][e.Kind]
	switch {
	case !ok:
		return Result{}, fmt.Errorf("account %q: no transition for event %q in state %q", a.Name, e.Kind, a.State)
	case t.rejection != "":
		return Result{}, fmt.Errorf("%w: account %q is %s; %s", ErrInvalidState, a.Name, a.State, t.rejection)
	case t.to == "":
		return Result{Account: a}, nil
	case (e.Kind == Served || e.Kind == Rejected) && e.Revision != a.Revision &&
		(e.Kind == Rejected || a.PreviousRevision == 0 || e.Revision != a.PreviousRevision):
		return Result{Account: a}, nil
	}
	before := a
	a.FailedPlacements = slices.Clone(a.FailedPlacements)
	r := Result{DueAfter: noTimer}
	if t.action != nil {
		r.DueAfter = t.action(&a, e)
	}
	a.State = t.to
	r.Account, r.Deleted = a, t.to == deleted
	r.Changed = !equalAccounts(before, a) || r.DueAfter != noTimer
	return r, nil
}

func equalAccounts(a, b Account) bool {
	return a.State == b.State && a.Placement == b.Placement && a.Agent == b.Agent && a.Revision == b.Revision &&
		a.PreviousRevision == b.PreviousRevision && a.Attempt == b.Attempt && a.Failures == b.Failures &&
		a.Reason == b.Reason && slices.Equal(a.FailedPlacements, b.FailedPlacements)
}

// retry is the pause after so many failures in a row.
func retryDelay(failures int) time.Duration {
	delay := minRetryDelay
	for range failures - 1 {
		if delay *= 2; delay >= maxRetryDelay {
			return maxRetryDelay
		}
	}
	return delay
}
