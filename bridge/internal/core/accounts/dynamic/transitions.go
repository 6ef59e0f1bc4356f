package dynamic

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/fairlead/fairlead/internal/reasoncode"
)

// transition is the effect of an event in one state. The zero value ignores the event.
type transition struct {
	nextState State
	// action updates the account's fields other than State, and returns the time until the next TimerExpired event.
	action func(*Account, Event) time.Duration
	// rejectionHint is set if the state does not allow a user request. It explains what the user should do instead.
	rejectionHint string
}

const (
	hintDeactivating = "wait until it is INACTIVE"
	hintDeleting     = "wait until the deletion completes, then add the account again"
)

// transitions is the complete state machine. A test compares it with the table in README.md, and checks that every
// state lists every event, including those that it ignores.
var transitions = map[State]map[EventKind]transition{
	Inactive: {
		Activate:           {nextState: ToMigrate, action: startActivation},
		Deactivate:         {},
		Replace:            {nextState: Inactive, action: bumpRevision(noTimer)},
		Delete:             {nextState: Deleting, action: scheduleNow},
		PlacementChosen:    {},
		NoEligibleAgent:    {},
		AccountServed:      {},
		AssignmentRejected: {},
		AgentsLost:         {},
		TimerExpired:       {},
		RemovalCompleted:   {},
		RemovalFailed:      {},
	},
	ToMigrate: {
		Activate:           {},
		Deactivate:         {nextState: ToDeactivate, action: scheduleNow},
		Replace:            {nextState: ToMigrate, action: bumpRevision(0)},
		Delete:             {nextState: Deleting, action: scheduleNow},
		PlacementChosen:    {nextState: Activating, action: assignPlacement},
		NoEligibleAgent:    {nextState: Failed, action: recordFailure},
		AccountServed:      {nextState: Active, action: markServed},
		AssignmentRejected: {},
		AgentsLost:         {},
		TimerExpired:       {},
		RemovalCompleted:   {},
		RemovalFailed:      {},
	},
	Activating: {
		Activate:           {},
		Deactivate:         {nextState: ToDeactivate, action: scheduleNow},
		Replace:            {nextState: ToMigrate, action: bumpRevision(0)},
		Delete:             {nextState: Deleting, action: scheduleNow},
		PlacementChosen:    {nextState: Activating, action: assignPlacement},
		NoEligibleAgent:    {},
		AccountServed:      {nextState: Active, action: markServed},
		AssignmentRejected: {nextState: ToMigrate, action: failPlacement},
		AgentsLost:         {},
		TimerExpired:       {nextState: ToMigrate, action: timeOutPlacement},
		RemovalCompleted:   {},
		RemovalFailed:      {},
	},
	Active: {
		Activate:           {},
		Deactivate:         {nextState: ToDeactivate, action: scheduleNow},
		Replace:            {nextState: Active, action: replaceActive},
		Delete:             {nextState: Deleting, action: scheduleNow},
		PlacementChosen:    {nextState: Activating, action: assignPlacement},
		NoEligibleAgent:    {},
		AccountServed:      {nextState: Active, action: markServed},
		AssignmentRejected: {nextState: Active, action: keepPreviousRevision},
		AgentsLost:         {nextState: Orphaned, action: markOrphaned},
		TimerExpired:       {},
		RemovalCompleted:   {},
		RemovalFailed:      {},
	},
	Orphaned: {
		Activate:           {nextState: ToMigrate, action: startActivation},
		Deactivate:         {nextState: ToDeactivate, action: scheduleNow},
		Replace:            {nextState: Orphaned, action: replaceOrphaned},
		Delete:             {nextState: Deleting, action: scheduleNow},
		PlacementChosen:    {nextState: Activating, action: assignPlacement},
		NoEligibleAgent:    {nextState: Orphaned, action: markOrphaned},
		AccountServed:      {nextState: Active, action: markServed},
		AssignmentRejected: {nextState: Orphaned, action: markOrphaned},
		AgentsLost:         {},
		TimerExpired:       {},
		RemovalCompleted:   {},
		RemovalFailed:      {},
	},
	Failed: {
		Activate:           {nextState: ToMigrate, action: startActivation},
		Deactivate:         {nextState: ToDeactivate, action: scheduleNow},
		Replace:            {nextState: ToMigrate, action: bumpRevision(0)},
		Delete:             {nextState: Deleting, action: scheduleNow},
		PlacementChosen:    {},
		NoEligibleAgent:    {},
		AccountServed:      {nextState: Active, action: markServed},
		AssignmentRejected: {},
		AgentsLost:         {},
		TimerExpired:       {nextState: ToMigrate, action: retryActivation},
		RemovalCompleted:   {},
		RemovalFailed:      {},
	},
	ToDeactivate: {
		Activate:           {rejectionHint: hintDeactivating},
		Deactivate:         {},
		Replace:            {nextState: ToDeactivate, action: bumpRevision(0)},
		Delete:             {nextState: Deleting, action: scheduleNow},
		PlacementChosen:    {},
		NoEligibleAgent:    {},
		AccountServed:      {},
		AssignmentRejected: {},
		AgentsLost:         {},
		TimerExpired:       {nextState: Deactivating, action: acquireRemoval},
		RemovalCompleted:   {},
		RemovalFailed:      {},
	},
	Deactivating: {
		Activate:           {rejectionHint: hintDeactivating},
		Deactivate:         {},
		Replace:            {nextState: Deactivating, action: bumpRevision(RemovalTimeout)},
		Delete:             {nextState: Deleting, action: scheduleNow},
		PlacementChosen:    {},
		NoEligibleAgent:    {},
		AccountServed:      {},
		AssignmentRejected: {},
		AgentsLost:         {},
		TimerExpired:       {nextState: Deactivating, action: acquireRemoval},
		RemovalCompleted:   {nextState: Inactive, action: markInactive},
		RemovalFailed:      {nextState: Deactivating, action: recordFailure},
	},
	Deleting: {
		Activate:           {rejectionHint: hintDeleting},
		Deactivate:         {rejectionHint: hintDeleting},
		Replace:            {rejectionHint: hintDeleting},
		Delete:             {},
		PlacementChosen:    {},
		NoEligibleAgent:    {},
		AccountServed:      {},
		AssignmentRejected: {},
		AgentsLost:         {},
		TimerExpired:       {nextState: Deleting, action: acquireRemoval},
		RemovalCompleted:   {nextState: stateDeleted},
		RemovalFailed:      {nextState: DeleteFailed, action: recordFailure},
	},
	DeleteFailed: {
		Activate:           {rejectionHint: hintDeleting},
		Deactivate:         {rejectionHint: hintDeleting},
		Replace:            {rejectionHint: hintDeleting},
		Delete:             {nextState: Deleting, action: scheduleNow},
		PlacementChosen:    {},
		NoEligibleAgent:    {},
		AccountServed:      {},
		AssignmentRejected: {},
		AgentsLost:         {},
		TimerExpired:       {nextState: Deleting, action: retryDeletion},
		RemovalCompleted:   {nextState: stateDeleted},
		RemovalFailed:      {},
	},
}

// scheduleNow resets the failure count and makes the account's timer expire immediately.
func scheduleNow(a *Account, _ Event) time.Duration {
	a.FailureCount = 0
	return 0
}

// retryDeletion makes the account's timer expire immediately. It keeps the failure count, so that the backoff grows.
func retryDeletion(*Account, Event) time.Duration { return 0 }

// startActivation clears earlier failures, so that all placements are tried.
func startActivation(a *Account, _ Event) time.Duration {
	a.FailureCount, a.FailedPlacements, a.Reason, a.ReasonCode = 0, nil, "", ""
	return 0
}

// bumpRevision returns the action for a new definition or kubeconfig. The action increases the revision, so that agents
// are updated. It also sets the account's timer to the given duration.
func bumpRevision(due time.Duration) func(*Account, Event) time.Duration {
	return func(a *Account, e Event) time.Duration {
		a.Revision = max(a.Revision+1, e.Revision)
		a.FailureCount, a.FailedPlacements, a.Reason, a.ReasonCode = 0, nil, "", ""
		return due
	}
}

// replaceActive increases the revision of an account that agents serve or have served. It keeps the previous revision
// until an agent serves the new one.
func replaceActive(a *Account, e Event) time.Duration {
	a.PreviousRevision = cmp.Or(a.PreviousRevision, a.Revision)
	return bumpRevision(noTimer)(a, e)
}

// replaceOrphaned is like replaceActive, but keeps a timer so that the search for another placement continues.
func replaceOrphaned(a *Account, e Event) time.Duration {
	replaceActive(a, e)
	return OrphanTimeout
}

func assignPlacement(a *Account, e Event) time.Duration {
	a.Placement = e.Placement
	a.Attempt++
	return ActivationTimeout
}

func markServed(a *Account, e Event) time.Duration {
	a.Agent, a.FailureCount, a.FailedPlacements, a.Reason, a.ReasonCode = e.Agent, 0, nil, "", ""
	if e.Revision == a.Revision {
		a.PreviousRevision = 0
	}
	return noTimer
}

// failPlacement marks the current placement as failed, so that another one is tried immediately.
func failPlacement(a *Account, e Event) time.Duration {
	a.FailedPlacements = append(a.FailedPlacements, a.Placement)
	a.Reason, a.ReasonCode = appendReason(a.Reason, e.Reason), cmp.Or(a.ReasonCode, e.ReasonCode)
	return 0
}

func timeOutPlacement(a *Account, _ Event) time.Duration {
	return failPlacement(a, Event{ReasonCode: reasoncode.ActivationTimedOut,
		Reason: fmt.Sprintf("%s: no agent accepted the account within %s", a.Placement, ActivationTimeout)})
}

// retryActivation clears the failed placements, so that all placements are tried again.
func retryActivation(a *Account, _ Event) time.Duration {
	a.FailedPlacements = nil
	a.Reason, a.ReasonCode = "", ""
	return 0
}

func recordFailure(a *Account, e Event) time.Duration {
	a.FailureCount++
	if len(a.FailedPlacements) == 0 {
		a.Reason, a.ReasonCode = "", ""
	}
	a.Reason, a.ReasonCode = appendReason(a.Reason, e.Reason), cmp.Or(a.ReasonCode, e.ReasonCode)
	return retryDelay(a.FailureCount)
}

// keepPreviousRevision records that the new revision was rejected and the previous one remains active.
func keepPreviousRevision(a *Account, e Event) time.Duration {
	a.Reason = "the last change was not applied, and the previous revision is still active: " + e.Reason
	a.ReasonCode = e.ReasonCode
	return noTimer
}

func markOrphaned(a *Account, e Event) time.Duration {
	a.Reason, a.ReasonCode = e.Reason, e.ReasonCode
	return OrphanTimeout
}

// acquireRemoval gives one bridge RemovalTimeout to remove the account.
func acquireRemoval(*Account, Event) time.Duration { return RemovalTimeout }

func markInactive(a *Account, _ Event) time.Duration {
	a.Placement, a.Agent, a.PreviousRevision, a.FailureCount, a.FailedPlacements = "", "", 0, 0, nil
	a.Reason, a.ReasonCode = "", ""
	return noTimer
}

// appendReason appends reason to reasons, unless it is empty or identical.
func appendReason(reasons, reason string) string {
	switch {
	case reasons == "":
		return reason
	case reason == "" || reasons == reason:
		return reasons
	}
	return reasons + "; " + reason
}

// hasFailedAt reports whether a placement is in a.FailedPlacements.
func (a Account) hasFailedAt(placement string) bool {
	return slices.Contains(a.FailedPlacements, placement)
}
