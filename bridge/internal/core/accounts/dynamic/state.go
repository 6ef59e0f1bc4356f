package dynamic

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/fairlead/fairlead/internal/reasoncode"
)

// State is the lifecycle state of a dynamic account. The names match those of the Armory Scale Agent.
type State string

// These are the states of a dynamic account.
const (
	// Inactive means that the account is stored but not assigned to any agent.
	Inactive State = "INACTIVE"
	// ToMigrate means that the account is waiting to be assigned to agents.
	ToMigrate State = "TO_MIGRATE"
	// Activating means that the account was assigned, but no agent has declared it yet.
	Activating State = "ACTIVATING"
	// Active means that an agent serves the account.
	Active State = "ACTIVE"
	// ToDeactivate and Deactivating mean that the account is being removed from Clouddriver. Its definition is kept.
	ToDeactivate State = "TO_DEACTIVATE"
	Deactivating State = "DEACTIVATING"
	// Failed means that activation failed and will be retried.
	Failed State = "FAILED"
	// Deleting means that the account and its definition are being removed. DeleteFailed means that the removal will be
	// retried.
	Deleting     State = "DELETING"
	DeleteFailed State = "DELETE_FAILED"
	// Orphaned means that all of the account's agents have disconnected. The account stays in Clouddriver.
	Orphaned State = "ORPHANED"
	// stateDeleted is a pseudo-state that means that the row is deleted.
	stateDeleted State = "(gone)"
)

// States lists the states in the order in which they are documented.
func States() []State {
	return []State{Inactive, ToMigrate, Activating, Active, Orphaned, Failed, ToDeactivate, Deactivating, Deleting,
		DeleteFailed}
}

// IsStable reports whether an account in this state is not about to change state automatically.
func (s State) IsStable() bool {
	return s == Inactive || s == Active || s == Failed || s == Orphaned || s == DeleteFailed
}

// IsBeingRemoved reports whether an account in this state is being deactivated or deleted. If Clouddriver has its own
// definition of the account, that definition applies again.
func (s State) IsBeingRemoved() bool {
	return s == ToDeactivate || s == Deactivating || s == Deleting || s == DeleteFailed
}

// isAssigned reports whether an account in this state is assigned to the agents of its placement.
func (s State) isAssigned() bool { return s == Activating || s == Active || s == Orphaned }

// EventKind is the type of an Event.
type EventKind string

// These are the event kinds. Users trigger Activate, Deactivate, Replace and Delete. The bridge generates the other
// events.
const (
	Activate   EventKind = "activate"
	Deactivate EventKind = "deactivate"
	Replace    EventKind = "replace"
	Delete     EventKind = "delete"
	// PlacementChosen means that eligible agents were found for the account. NoEligibleAgent means that none were
	// found.
	PlacementChosen EventKind = "chosen"
	NoEligibleAgent EventKind = "no agent"
	// AccountServed means that an agent declared the current revision. AssignmentRejected means that the agents
	// reported why they cannot
	// serve the account. AgentsLost means that no agent serves the account anymore.
	AccountServed      EventKind = "served"
	AssignmentRejected EventKind = "refused"
	AgentsLost         EventKind = "unserved"
	// TimerExpired means that the timer of the account's current state has expired.
	TimerExpired EventKind = "due"
	// RemovalCompleted means that the account was removed from Clouddriver. RemovalFailed means that the removal
	// failed.
	RemovalCompleted EventKind = "left"
	RemovalFailed    EventKind = "leave failed"
)

// EventKinds lists the event kinds in the order in which they are documented.
func EventKinds() []EventKind {
	return []EventKind{Activate, Deactivate, Replace, Delete, PlacementChosen, NoEligibleAgent, AccountServed,
		AssignmentRejected, AgentsLost, TimerExpired, RemovalCompleted, RemovalFailed}
}

func (k EventKind) isUserRequest() bool {
	return k == Activate || k == Deactivate || k == Replace || k == Delete
}

// Event is an input to the state machine.
type Event struct {
	Kind EventKind
	// Placement is the selected set of agents in a PlacementChosen event.
	Placement string
	// Agent is the name of the agent that declared the account in an AccountServed event.
	Agent string
	// Reason is a human-readable explanation in a NoEligibleAgent, AssignmentRejected or RemovalFailed event.
	Reason     string
	ReasonCode reasoncode.Code
	// Revision is the revision that an AccountServed or AssignmentRejected event refers to. Events for outdated
	// revisions are ignored.
	//
	// For a Replace event, Revision is the minimum new revision. It comes from the database clock, so that no revision
	// is reused after the database is restored.
	Revision uint64
}

// Account is the state machine's view of an account.
type Account struct {
	Name  string
	State State
	// Zone restricts the account to the agents in one zone. An empty zone allows any agent.
	Zone string
	// IsTeamOwned is true if a team supplied the kubeconfig. Only then may an agent with a team's token receive it.
	IsTeamOwned bool
	// Placement is the current or last placement. Agent is the agent that last declared the account.
	Placement, Agent string
	Revision         uint64
	// PreviousRevision is the revision that agents served before the last change. It is reset to 0 once an agent serves
	// the current revision.
	PreviousRevision uint64
	// Attempt increases with every assignment to a placement. FailureCount counts consecutive failures.
	Attempt, FailureCount int
	// FailedPlacements holds the placements that have failed since activation last started or was retried.
	FailedPlacements []string
	// Reason explains why the account is not in its desired state. It is "" if there is no problem.
	Reason string
	// ReasonCode is the code of the first problem in Reason.
	ReasonCode reasoncode.Code
}

// These are the state machine's timeouts and delays. They do not need to be configurable, because tests send
// TimerExpired events instead of waiting.
const (
	// noTimer means that the account waits for the next event without a timer.
	noTimer = time.Duration(-1)
	// ActivationTimeout is how long the agents of a placement have to declare an account.
	ActivationTimeout = 20 * time.Second
	// RemovalTimeout is how long a bridge has to remove an account before another bridge takes over.
	RemovalTimeout = 30 * time.Second
	// OrphanTimeout is how long an orphaned account waits for its agents before another placement is tried.
	OrphanTimeout = time.Minute
	// The retry delay starts at minRetryDelay and doubles with each failure, up to maxRetryDelay.
	minRetryDelay = 5 * time.Second
	maxRetryDelay = 5 * time.Minute
)

// ErrInvalidState is returned for a user request that is not allowed in the account's current state.
var ErrInvalidState = errors.New("operation not allowed")

// StepResult is the outcome of applying an event.
type StepResult struct {
	Account Account
	// Changed is true if the account was modified or its timer was restarted.
	Changed bool
	// TimerDelay is the time until the next TimerExpired event. A negative value means that there is no timer.
	TimerDelay time.Duration
	// Deleted is true if the row must be deleted.
	Deleted bool
}

// Step applies an event to an account. It returns ErrInvalidState for a user request that the account's state does not
// allow. It ignores any other event that has no effect in that state.
func Step(a Account, e Event) (StepResult, error) {
	t, ok := transitions[a.State][e.Kind]
	switch {
	case !ok:
		return StepResult{}, fmt.Errorf("account %q: no transition for event %q in state %q", a.Name, e.Kind, a.State)
	case t.rejectionHint != "":
		return StepResult{}, fmt.Errorf("%w: account %q is %s; %s", ErrInvalidState, a.Name, a.State, t.rejectionHint)
	case t.nextState == "":
		return StepResult{Account: a}, nil
	case (e.Kind == AccountServed || e.Kind == AssignmentRejected) && e.Revision != a.Revision &&
		(e.Kind == AssignmentRejected || a.PreviousRevision == 0 || e.Revision != a.PreviousRevision):
		return StepResult{Account: a}, nil
	}
	before := a
	a.FailedPlacements = slices.Clone(a.FailedPlacements)
	r := StepResult{TimerDelay: noTimer}
	if t.action != nil {
		r.TimerDelay = t.action(&a, e)
	}
	a.State = t.nextState
	r.Account, r.Deleted = a, t.nextState == stateDeleted
	r.Changed = !equalAccounts(before, a) || r.TimerDelay != noTimer
	return r, nil
}

func equalAccounts(a, b Account) bool {
	return a.State == b.State && a.Placement == b.Placement && a.Agent == b.Agent && a.Revision == b.Revision &&
		a.PreviousRevision == b.PreviousRevision && a.Attempt == b.Attempt && a.FailureCount == b.FailureCount &&
		a.Reason == b.Reason && a.ReasonCode == b.ReasonCode && slices.Equal(a.FailedPlacements, b.FailedPlacements)
}

// retryDelay returns the backoff delay after the given number of consecutive failures.
func retryDelay(failures int) time.Duration {
	delay := minRetryDelay
	for range failures - 1 {
		if delay *= 2; delay >= maxRetryDelay {
			return maxRetryDelay
		}
	}
	return delay
}
