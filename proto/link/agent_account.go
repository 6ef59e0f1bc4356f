package link

import (
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// attachPhase is the caching state of an account in a session. Both the agent and the bridge use it.
//
//	waiting → attached → waiting … (detached: the next attach may continue)
//	waiting → standby → attached … (another agent caches or cached the account)
//
// On the bridge, an account passes from waiting or standby through attaching until the database responds. Each
// transition is a method whose name starts with "mark", and only those methods set the phase.
type attachPhase int

const (
	// phaseWaitingForAttach means that the account is not attached in this session. Changes accumulate in its outbox,
	// and the watch is paused once the outbox is full.
	phaseWaitingForAttach attachPhase = iota
	// phaseAttached means that this session caches the account, so the bridge writes the account's changes.
	phaseAttached
	// phaseStandby means that another agent caches the account, or that the bridge rejected the account. The agent
	// keeps its index (Records) up to date but queues no changes.
	phaseStandby
	// phaseAttaching means that the bridge is waiting for the database to store a new epoch in the account's fence.
	phaseAttaching
)

// maxRowGroupsPerAccount limits the number of row groups in one account. An account has one row group for each kind,
// and one for each pair of kinds that has links.
const maxRowGroupsPerAccount = 4096

// newGroupCheckDelay is short, because a bridge looks for lost rows only in the row groups that it has compared.
const newGroupCheckDelay = 5 * time.Second

// agentAccount is the agent's side of one account.
type agentAccount struct {
	name string
	// logicalTypes is the set of types whose rows are derived from objects (AgentConfig.Logical). createsLogicalRows
	// reports whether objects of a kind create such rows (AgentConfig.Native).
	logicalTypes       map[string]bool
	createsLogicalRows func(typ string) bool
	declaration        *linkv1.Account
	records            Records
	// offeredSettings are the last inherited settings of a waiting verdict, until the account is accepted.
	offeredSettings *linkv1.Account
	// excludedReason explains why the account is omitted from the list that the agent declares to the bridge. It is
	// empty if the account is in that list.
	excludedReason     string
	clusterInfo        *linkv1.Facts
	clusterInfoPending bool
	// syncStatusPending is true if the results of earlier comparisons must be sent to the bridge. unreportedEmptyGroups
	// lists the row groups that are in sync because they are empty on both sides, until the bridge is notified.
	syncStatusPending     bool
	unreportedEmptyGroups []*linkv1.Group
	progress              syncProgress

	phase attachPhase
	// epoch is the last epoch that this process received for the account. canResumeAttach is true if the outbox holds
	// every unacknowledged change since that epoch began. The next attach can then skip the full comparison.
	epoch           uint64
	canResumeAttach bool
	// highestSessionEpoch is the highest epoch received in this session. Frames with an older epoch are ignored.
	highestSessionEpoch uint64
	lastSentSeq         uint64
	outbox              outbox
	// lastFullAttachAt is the time of the last attach that required a full comparison. Another process may have written
	// rows until that time.
	lastFullAttachAt time.Time
	// commitCount and matchCount are the counters of CacheStatus.
	commitCount, matchCount uint64

	// storedGroupsKnown is true once the bridge has listed the row groups that have rows in the database
	// (linkv1.Survey).
	storedGroupsKnown bool
	// pendingCachePolicy is a cache policy that has not been passed to the host program yet. The first policy starts
	// the initial list, whose objects can be sent immediately only if storedGroupsKnown is true. The policy is
	// therefore delayed until then, or until storedGroupsDeadline passes. cachePolicyEmitted is true once the first
	// policy has been passed on.
	pendingCachePolicy   *linkv1.CachePolicy
	storedGroupsDeadline time.Time
	cachePolicyEmitted   bool
	// sendIncompleteLogicalTypes is true if application and cluster rows are sent even though some kinds have not been
	// listed. It is set when logicalTypesDeadline passes.
	sendIncompleteLogicalTypes bool
	logicalTypesDeadline       time.Time

	syncedTypes, droppedTypes map[string]bool
	// partlySyncedTypes holds the types whose changes are sent although their list is incomplete.
	partlySyncedTypes map[string]bool
	// watchedTypes is the account's complete set of types. It is nil until the host program calls Agent.Watches.
	watchedTypes map[string]bool

	groups    map[rowGroupKey]*groupSyncState
	groupList []*groupSyncState
	// resyncQueue holds the row groups that wait to be compared item by item. groupSendingPages is the row group whose
	// snapshot pages are being sent. requestedItemCount is the number of unsent items that the bridge requested.
	// requestQueuesAllocated is true if any row group has allocated memory for requested items since freeRequestQueues
	// last ran.
	resyncQueue            []*groupSyncState
	groupSendingPages      *groupSyncState
	lastFrameWasPage       bool
	requestedItemCount     int
	requestQueuesAllocated bool
	fetchingGroup          *groupSyncState

	inSendQueue bool
}

func newAgentAccount(records Records, cfg *AgentConfig) *agentAccount {
	types := make(map[string]bool, len(cfg.Logical))
	for _, typ := range cfg.Logical {
		types[typ] = true
	}
	return &agentAccount{
		records:            records,
		logicalTypes:       types,
		createsLogicalRows: cfg.Native,
		outbox:             outbox{maxSetBytes: maxChangeSetBytes},
		syncedTypes:        make(map[string]bool),
		partlySyncedTypes:  make(map[string]bool),
		droppedTypes:       make(map[string]bool),
		groups:             make(map[rowGroupKey]*groupSyncState),
	}
}

// stopServing clears the account's outbox and saves its epoch when the agent stops serving the account.
func (acc *agentAccount) stopServing(a *Agent) {
	acc.clearOutbox(a)
	if _, known := a.removedAccountEpochs[acc.name]; acc.epoch > 0 &&
		(known || len(a.removedAccountEpochs) < maxRemovedAccountEpochs) {
		a.removedAccountEpochs[acc.name] = acc.epoch
	}
}

// maxRemovedAccountEpochs limits the size of Agent.removedAccountEpochs, which is sent in each Hello. A bridge ignores
// entries beyond this number.
const maxRemovedAccountEpochs = 10_000

// clearOutbox empties the account's outbox and subtracts its size from the agent's total.
func (acc *agentAccount) clearOutbox(a *Agent) {
	a.outboxBytes -= acc.outbox.totalBytes
	acc.outbox.reset()
}

// ensureGroup returns the row group for key, creating it if necessary.
func (acc *agentAccount) ensureGroup(key rowGroupKey) *groupSyncState {
	g := acc.groups[key]
	if g == nil {
		g = &groupSyncState{key: key, protoGroup: key.toProto(), catchUpTargetTime: acc.lastFullAttachAt}
		acc.groups[key] = g
		acc.groupList = append(acc.groupList, g)
	}
	return g
}

// isGroupComplete reports whether the agent's index holds all rows or links of a row group. A type that is not watched
// counts as complete and empty.
func (acc *agentAccount) isGroupComplete(g *groupSyncState) bool {
	if g.key.relType == "" {
		return acc.isTypeComplete(g.key.typ)
	}
	return (acc.linksDependOnlyOnKind(g.key.typ, g.key.relType) || acc.isTypeComplete(g.key.typ)) &&
		(acc.linksDependOnlyOnKind(g.key.relType, g.key.typ) || acc.isTypeComplete(g.key.relType))
}

// linksDependOnlyOnKind reports whether the links between a logical type and a kind depend only on objects of that
// kind. It returns false for custom kinds. A custom resource is linked to an application only if an object of another
// kind has created that application.
func (acc *agentAccount) linksDependOnlyOnKind(logical, kind string) bool {
	return acc.logicalTypes[logical] && !acc.logicalTypes[kind] && acc.createsLogicalRows(kind)
}

func (acc *agentAccount) isTypeComplete(typ string) bool {
	return acc.syncedTypes[typ] || acc.droppedTypes[typ] || acc.watchedTypes != nil && !acc.watchedTypes[typ]
}

// enqueueChanges adds a change set to the outbox. It omits changes that a comparison will find anyway, as described at
// Agent.Put. As a result, an agent that restarts in an unchanged cluster sends only digests.
//
// If the database has no rows of a kind, the changes from its initial list are kept, so that the objects need not be
// read again.
func (acc *agentAccount) enqueueChanges(a *Agent, changes []*linkv1.Change, readAt time.Time) {
	filtered := changes
	for i, c := range changes {
		key, ok := itemKeyOf(c)
		keep := ok && acc.prepareChange(a, key)
		switch {
		case keep && len(filtered) < len(changes):
			filtered = append(filtered, c)
		case !keep && len(filtered) == len(changes):
			filtered = append(make([]*linkv1.Change, 0, len(changes)-1), changes[:i]...)
		}
	}
	if len(filtered) == 0 {
		return
	}
	before := acc.outbox.totalBytes
	acc.outbox.put(filtered, readAt, func(key itemKey) *groupSyncState { return acc.groups[key.group()] })
	a.outboxBytes += acc.outbox.totalBytes - before
	a.scheduleSend(acc)
}

// prepareChange reports whether the change of an item must be sent. It also discards any earlier request for the item
// or rejection of it, because those refer to the old state.
func (acc *agentAccount) prepareChange(a *Agent, key itemKey) bool {
	g := acc.ensureGroup(key.group())
	g.clearItemState(acc, key)
	if acc.phase != phaseAttached && !acc.canResumeAttach {
		return false
	}
	if g.stage == stageNotCompared {
		if !acc.isGroupComplete(g) {
			return acc.storedGroupsKnown && !g.mayHaveStoredRows || acc.sendIncompleteLogicalTypes &&
				acc.dependsOnAllKinds(g) || acc.partlySyncedTypes[g.key.typ] || acc.partlySyncedTypes[g.key.relType]
		}
		// The row group was created after its types were listed, so every one of its items passes through the outbox.
		// Treat it as in sync until its first check, from which the bridge learns that it exists.
		g.needsRecheck = true
		g.markInSync(a)
		g.nextCheckAt = a.now.Add(min(newGroupCheckDelay, g.nextCheckAt.Sub(a.now)))
	}
	return true
}

// dependsOnAllKinds reports whether a row group is complete only after every kind has been listed. That is true for
// rows of logical types, and for their links that depend on more than one kind.
func (acc *agentAccount) dependsOnAllKinds(g *groupSyncState) bool {
	if g.key.relType == "" {
		return acc.logicalTypes[g.key.typ]
	}
	return (acc.logicalTypes[g.key.typ] || acc.logicalTypes[g.key.relType]) &&
		!acc.linksDependOnlyOnKind(g.key.typ, g.key.relType) && !acc.linksDependOnlyOnKind(g.key.relType, g.key.typ)
}

// checkLogicalTypesDeadline starts sending incomplete logical types if no kind has finished listing for LogicalWait.
// The delay matters after a restart: the database already has most of these rows, and resending them would cost more
// than sending all digests.
func (acc *agentAccount) checkLogicalTypesDeadline(a *Agent) {
	if acc.phase == phaseAttached && !a.now.Before(acc.logicalTypesDeadline) {
		acc.sendIncompleteLogicalTypes = true
		acc.resendIncompleteLogicalTypes(a)
	}
}

// resendIncompleteLogicalTypes sends all records of incomplete logical types each time their periodic check is due. An
// incomplete type cannot be compared, so resending is the only way to restore rows that were deleted from the database.
func (acc *agentAccount) resendIncompleteLogicalTypes(a *Agent) {
	for _, g := range acc.groupList {
		if g.stage != stageNotCompared && g.stage != stageDigestPending {
			continue
		}
		isDue := g.reliesOnAudits || !a.now.Before(g.nextCheckAt)
		if !isDue || !acc.dependsOnAllKinds(g) || acc.isGroupComplete(g) {
			continue
		}
		g.scheduleCheck(a)
		for after := ""; ; {
			page := acc.records.Page(g.protoGroup, after, a.cfg.PageEntries)
			for _, e := range page {
				after = e.GetKey()
				if _, rejected := g.rejectedItems[after]; !rejected {
					acc.addRequestedItem(g, after)
				}
			}
			if len(page) < a.cfg.PageEntries {
				break
			}
		}
	}
	a.processRequestedItems(acc)
}

func (acc *agentAccount) setWatchedTypes(a *Agent, types []string) {
	acc.watchedTypes = make(map[string]bool, len(types))
	for _, t := range types {
		acc.watchedTypes[t] = true
	}
	acc.scheduleCompleteGroups(a)
	acc.progress.hasLostType = true
	acc.reportProgress(a)
}

func (acc *agentAccount) markTypeSynced(a *Agent, typ string) {
	if !acc.syncedTypes[typ] {
		acc.logicalTypesDeadline = a.now.Add(a.cfg.LogicalWait)
	}
	acc.syncedTypes[typ] = true
	delete(acc.partlySyncedTypes, typ)
	delete(acc.droppedTypes, typ)
	acc.ensureGroup(rowGroupKey{typ: typ})
	acc.scheduleCompleteGroups(a)
}

// markTypeUnsynced stops the resyncs of a type that is being relisted, because comparing an incomplete list would
// delete valid rows.
func (acc *agentAccount) markTypeUnsynced(a *Agent, typ string) {
	if acc.syncedTypes[typ] {
		acc.logicalTypesDeadline = a.now.Add(a.cfg.LogicalWait) // Allow time for the type to be listed again.
	}
	delete(acc.syncedTypes, typ)
	delete(acc.partlySyncedTypes, typ)
	acc.progress.hasLostType = true
	// The type is being relisted, so it can no longer be assumed to be empty.
	delete(acc.droppedTypes, typ)
	for _, g := range acc.groupList {
		if g.involvesType(typ) && (g.stage == stageOutOfSync || g.stage == stageSendingPages) {
			acc.abortResync(g)
		}
	}
}

// markTypeDropped treats a type as complete and empty, so that the next comparison deletes its rows.
func (acc *agentAccount) markTypeDropped(a *Agent, typ string) {
	delete(acc.syncedTypes, typ)
	delete(acc.partlySyncedTypes, typ)
	acc.droppedTypes[typ] = true
	acc.ensureGroup(rowGroupKey{typ: typ})
	for _, g := range acc.groupList {
		if g.involvesType(typ) {
			acc.abortResync(g)
		}
	}
	acc.scheduleCompleteGroups(a)
}

// scheduleCompleteGroups schedules a comparison of every row group that has become complete, including groups that so
// far exist only in the records.
func (acc *agentAccount) scheduleCompleteGroups(a *Agent) {
	for _, g := range acc.records.Groups() {
		if len(acc.groupList) < maxRowGroupsPerAccount {
			acc.ensureGroup(rowGroupKeyOf(g))
		}
	}
	for _, g := range acc.groupList {
		acc.scheduleComparisonIfComplete(g)
	}
	a.scheduleSend(acc)
}

func (acc *agentAccount) scheduleComparisonIfComplete(g *groupSyncState) {
	if g.stage == stageNotCompared && acc.isGroupComplete(g) {
		g.markDigestPending()
	}
}

// abortResync stops comparing a row group. The comparison restarts once the group's records are complete.
func (acc *agentAccount) abortResync(g *groupSyncState) {
	if acc.groupSendingPages == g {
		acc.groupSendingPages = nil
	}
	filtered := acc.resyncQueue[:0]
	for _, u := range acc.resyncQueue {
		if u != g {
			filtered = append(filtered, u)
		}
	}
	acc.resyncQueue = filtered
	acc.clearRequestedItems(g)
	g.markDigestPending()
}

func (acc *agentAccount) clearRequestedItems(g *groupSyncState) {
	acc.requestedItemCount -= len(g.requestedItems)
	g.requestedItems, g.requestQueue, g.fetchQueue = nil, queue[string]{}, queue[string]{}
}

// tick handles expired deadlines and schedules the row groups whose periodic check is due.
func (acc *agentAccount) tick(a *Agent) {
	if !a.now.Before(acc.storedGroupsDeadline) {
		acc.emitPendingPolicy(a)
	}
	acc.checkLogicalTypesDeadline(a)
	acc.reportProgress(a)
	anyDue := false
	for _, g := range acc.groupList {
		if g.reliesOnAudits && acc.phase != phaseAttached {
			continue // See resumeAudits.
		}
		if (g.stage == stageInSync || g.stage == stageBackoff) && !a.now.Before(g.nextCheckAt) {
			g.markDigestPending()
			anyDue = true
		}
	}
	if anyDue {
		a.scheduleSend(acc)
	}
}
