package link

import (
	"slices"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file reports the types that are not live yet. A bridge cannot know them, because it sees a type only after the
// type's list is complete.

// syncProgress is the state of an account's SyncProgress frames.
type syncProgress struct {
	// pendingTypes is the latest list. isKnown is false until there is a list for the current attach.
	pendingTypes []string
	isKnown      bool
	// hasLostType is true if a type has stopped being live since the latest list.
	hasLostType bool
	isUnsent    bool
}

// mayBeOutdated reports whether the list must be computed again. It is false for an idle, synced account.
func (p *syncProgress) mayBeOutdated() bool {
	return !p.isKnown || p.hasLostType || len(p.pendingTypes) > 0
}

// findPendingTypes returns the sorted types that are being listed, or whose rows or links have not matched yet.
func (acc *agentAccount) findPendingTypes() (types []string) {
	for typ := range acc.watchedTypes {
		if !acc.isTypeComplete(typ) {
			types = append(types, typ)
		}
	}
	for _, g := range acc.groupList {
		// An incomplete row group waits for a type that is already in the list.
		if acc.isGroupComplete(g) && !g.confirmedInSync && g.stage != stageInSync {
			types = append(types, g.key.typ)
		}
	}
	slices.Sort(types)
	return slices.Compact(types)
}

// reportProgress queues a SyncProgress frame if the pending types have changed. It runs after an attach, after a change
// of the watched types, and with each tick, so that a sync of many types needs few frames.
func (acc *agentAccount) reportProgress(a *Agent) {
	if acc.phase != phaseAttached || acc.watchedTypes == nil || !acc.progress.mayBeOutdated() {
		return
	}
	acc.progress.hasLostType = false
	types := acc.findPendingTypes()
	if acc.progress.isKnown && slices.Equal(types, acc.progress.pendingTypes) {
		return
	}
	acc.progress = syncProgress{pendingTypes: types, isKnown: true, isUnsent: true}
	a.session.syncStatusPending = true
}

// reportCompletion is like reportProgress, but only reports that the last pending type has become live.
func (acc *agentAccount) reportCompletion(a *Agent) {
	if len(acc.progress.pendingTypes) > 0 && len(acc.findPendingTypes()) == 0 {
		acc.reportProgress(a)
	}
}

func (acc *agentAccount) buildProgress() *linkv1.SyncProgress {
	acc.progress.isUnsent = false
	return &linkv1.SyncProgress{Account: acc.name, Epoch: acc.epoch, PendingTypes: acc.progress.pendingTypes}
}
