package dynamic

import (
	"fmt"
	"slices"
	"time"
)

// move is what an event does in a state. Neither to nor refuse: it means nothing there.
type transition struct {
	to State
	// do changes what else the account has, and says when it is due next.
	action func(*Account, Event) time.Duration
	// refuse says why a person's wish is not granted.
	rejection string
}

const (
	hintDeactivating = "wait until it is INACTIVE"
	hintDeleting     = "wait until the deletion completes, then add the account again"
)

// table is the whole life of an account: README.md shows it, and a test compares the two. A missing
// event is a mistake, which a test finds: what means nothing in a state says so.
var transitions = map[State]map[EventKind]transition{
	Inactive: {
		Activate:        {to: ToMigrate, action: startActivation},
		Deactivate:      {},
		Replace:         {to: Inactive, action: bumpRevision(noTimer)},
		Delete:          {to: Deleting, action: scheduleNow},
		PlacementChosen: {},
		NoAgent:         {},
		Served:          {},
		Rejected:        {},
		Unserved:        {},
		Due:             {},
		Removed:         {},
		RemovalFailed:   {},
	},
	ToMigrate: {
		Activate:        {},
		Deactivate:      {to: ToDeactivate, action: scheduleNow},
		Replace:         {to: ToMigrate, action: bumpRevision(0)},
		Delete:          {to: Deleting, action: scheduleNow},
		PlacementChosen: {to: Activating, action: assignPlacement},
		NoAgent:         {to: Failed, action: recordFailure},
		Served:          {to: Active, action: markServed},
		Rejected:        {},
		Unserved:        {},
		Due:             {},
		Removed:         {},
		RemovalFailed:   {},
	},
	Activating: {
		Activate:        {},
		Deactivate:      {to: ToDeactivate, action: scheduleNow},
		Replace:         {to: ToMigrate, action: bumpRevision(0)},
		Delete:          {to: Deleting, action: scheduleNow},
		PlacementChosen: {to: Activating, action: assignPlacement},
		NoAgent:         {},
		Served:          {to: Active, action: markServed},
		Rejected:        {to: ToMigrate, action: failPlacement},
		Unserved:        {},
		Due:             {to: ToMigrate, action: timeOutPlacement},
		Removed:         {},
		RemovalFailed:   {},
	},
	Active: {
		Activate:        {},
		Deactivate:      {to: ToDeactivate, action: scheduleNow},
		Replace:         {to: Active, action: replaceActive},
		Delete:          {to: Deleting, action: scheduleNow},
		PlacementChosen: {to: Activating, action: assignPlacement},
		NoAgent:         {},
		Served:          {to: Active, action: markServed},
		Rejected:        {to: Active, action: keepPrevious},
		Unserved:        {to: Orphaned, action: markOrphaned},
		Due:             {},
		Removed:         {},
		RemovalFailed:   {},
	},
	Orphaned: {
		Activate:        {to: ToMigrate, action: startActivation},
		Deactivate:      {to: ToDeactivate, action: scheduleNow},
		Replace:         {to: Orphaned, action: replaceOrphaned},
		Delete:          {to: Deleting, action: scheduleNow},
		PlacementChosen: {to: Activating, action: assignPlacement},
		NoAgent:         {to: Orphaned, action: markOrphaned},
		Served:          {to: Active, action: markServed},
		Rejected:        {to: Orphaned, action: markOrphaned},
		Unserved:        {},
		Due:             {},
		Removed:         {},
		RemovalFailed:   {},
	},
	Failed: {
		Activate:        {to: ToMigrate, action: startActivation},
		Deactivate:      {to: ToDeactivate, action: scheduleNow},
		Replace:         {to: ToMigrate, action: bumpRevision(0)},
		Delete:          {to: Deleting, action: scheduleNow},
		PlacementChosen: {},
		NoAgent:         {},
		Served:          {to: Active, action: markServed},
		Rejected:        {},
		Unserved:        {},
		Due:             {to: ToMigrate, action: retryActivation},
		Removed:         {},
		RemovalFailed:   {},
	},
	ToDeactivate: {
		Activate:        {rejection: hintDeactivating},
		Deactivate:      {},
		Replace:         {to: ToDeactivate, action: bumpRevision(0)},
		Delete:          {to: Deleting, action: scheduleNow},
		PlacementChosen: {},
		NoAgent:         {},
		Served:          {},
		Rejected:        {},
		Unserved:        {},
		Due:             {to: Deactivating, action: claimRemoval},
		Removed:         {},
		RemovalFailed:   {},
	},
	Deactivating: {
		Activate:        {rejection: hintDeactivating},
		Deactivate:      {},
		Replace:         {to: Deactivating, action: bumpRevision(RemovalTimeout)},
		Delete:          {to: Deleting, action: scheduleNow},
		PlacementChosen: {},
		NoAgent:         {},
		Served:          {},
		Rejected:        {},
		Unserved:        {},
		Due:             {to: Deactivating, action: claimRemoval},
		Removed:         {to: Inactive, action: markInactive},
		RemovalFailed:   {to: Deactivating, action: recordFailure},
	},
	Deleting: {
		Activate:        {rejection: hintDeleting},
		Deactivate:      {rejection: hintDeleting},
		Replace:         {rejection: hintDeleting},
		Delete:          {},
		PlacementChosen: {},
		NoAgent:         {},
		Served:          {},
		Rejected:        {},
		Unserved:        {},
		Due:             {to: Deleting, action: claimRemoval},
		Removed:         {to: deleted},
		RemovalFailed:   {to: DeleteFailed, action: recordFailure},
	},
	DeleteFailed: {
		Activate:        {rejection: hintDeleting},
		Deactivate:      {rejection: hintDeleting},
		Replace:         {rejection: hintDeleting},
		Delete:          {to: Deleting, action: scheduleNow},
		PlacementChosen: {},
		NoAgent:         {},
		Served:          {},
		Rejected:        {},
		Unserved:        {},
		Due:             {to: Deleting, action: retryDeletion},
		Removed:         {to: deleted},
		RemovalFailed:   {},
	},
}

// now: it is due at once.
func scheduleNow(a *Account, _ Event) time.Duration {
	a.Failures = 0
	return 0
}

// onward is now, with failures that go on to count: pauses grow.
func retryDeletion(*Account, Event) time.Duration { return 0 }

// begin starts anew, with all places to try.
func startActivation(a *Account, _ Event) time.Duration {
	a.Failures, a.FailedPlacements, a.Reason = 0, nil, ""
	return 0
}

// renew has another definition or kubeconfig, which is due after so long. Next revision: whoever has the former one is
// told.
func bumpRevision(due time.Duration) func(*Account, Event) time.Duration {
	return func(a *Account, e Event) time.Duration {
		a.Revision = max(a.Revision+1, e.Revision)
		a.Failures, a.FailedPlacements, a.Reason = 0, nil, ""
		return due
	}
}

// change is renew of an account that agents serve, or did: what they have is kept until one has the next.
func replaceActive(a *Account, e Event) time.Duration {
	if a.PreviousRevision == 0 {
		a.PreviousRevision = a.Revision
	}
	return bumpRevision(noTimer)(a, e)
}

// changeOrphan is change of one that no agent serves: others are looked for as before.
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
	a.Agent, a.Failures, a.FailedPlacements, a.Reason = e.Agent, 0, nil, ""
	if e.Revision == a.Revision {
		a.PreviousRevision = 0
	}
	return noTimer
}

// elsewhere looks for other agents: those of this place do not serve it.
func failPlacement(a *Account, e Event) time.Duration {
	a.FailedPlacements = append(a.FailedPlacements, a.Placement)
	a.Reason = appendReason(a.Reason, e.Reason)
	return 0
}

func timeOutPlacement(a *Account, _ Event) time.Duration {
	return failPlacement(a, Event{Reason: fmt.Sprintf("%s: no agent accepted the account within %s", a.Placement, ActivationTimeout)})
}

// again tries all places anew.
func retryActivation(a *Account, _ Event) time.Duration {
	a.FailedPlacements = nil
	a.Reason = ""
	return 0
}

func recordFailure(a *Account, e Event) time.Duration {
	a.Failures++
	if len(a.FailedPlacements) == 0 {
		a.Reason = ""
	}
	a.Reason = appendReason(a.Reason, e.Reason)
	return retryDelay(a.Failures)
}

// keepFormer: the new revision is not taken, the former one goes on.
func keepPrevious(a *Account, e Event) time.Duration {
	a.Reason = "the last change was not applied, and the previous revision is still active: " + e.Reason
	return noTimer
}

func markOrphaned(a *Account, e Event) time.Duration {
	a.Reason = e.Reason
	return OrphanTimeout
}

// work lets one bridge work on it for a while.
func claimRemoval(*Account, Event) time.Duration { return RemovalTimeout }

func markInactive(a *Account, _ Event) time.Duration {
	a.Placement, a.Agent, a.PreviousRevision, a.Failures, a.FailedPlacements, a.Reason = "", "", 0, 0, nil, ""
	return noTimer
}

// joined adds a reason to those that are there.
func appendReason(reasons, reason string) string {
	switch {
	case reasons == "":
		return reason
	case reason == "" || reasons == reason:
		return reasons
	}
	return reasons + "; " + reason
}

// tried tells whether a place has failed in this round.
func (a Account) hasFailedAt(placement string) bool {
	return slices.Contains(a.FailedPlacements, placement)
}
