package link

import linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"

// CacheStatus describes how an account's cache differs from the agent's records.
type CacheStatus struct {
	// HasChanges is true if changes are not committed yet. Commits counts the acknowledgments of changes.
	HasChanges bool
	Commits    uint64
	// IsComparing is true if a comparison or a resync is unfinished. Matches counts the comparisons that matched.
	IsComparing bool
	Matches     uint64
	// FailedTypes has the type of each row group that still differs after repeated resyncs.
	FailedTypes []string
	// RejectedRows is the number of rows that cannot be stored. FirstRejected is such a row, else a link, else nil.
	RejectedRows  int
	FirstRejected *linkv1.Rejected
}

// CanSendInventory reports whether the agent has a session that is open and not draining.
func (a *Agent) CanSendInventory() bool { return a.session.isOpen() && a.session.drainRequest == nil }

// CacheStatus returns an account's status. isCaching is false on standby, and before the first attach.
func (a *Agent) CacheStatus(account string) (status CacheStatus, isCaching bool) {
	acc := a.accounts[account]
	if acc == nil || !acc.canResumeAttach {
		return CacheStatus{}, false
	}

	status = CacheStatus{HasChanges: acc.outbox.totalChanges > 0, Commits: acc.commitCount, Matches: acc.matchCount}
	for _, g := range acc.groupList {
		if acc.isComparing(g) {
			status.IsComparing = true
		}
		if g.resyncFailed {
			status.FailedTypes = append(status.FailedTypes, g.key.typ)
		}
		if g.key.relType == "" {
			status.RejectedRows += len(g.rejectedItems)
		}
		hasRejectedRow := status.FirstRejected != nil && status.FirstRejected.GetGroup().GetRelType() == ""
		if len(g.rejectedItems) > 0 && !hasRejectedRow {
			status.FirstRejected = g.firstRejected()
		}
	}
	return status, true
}

// isComparing reports whether a row group's comparison is unfinished, and does not wait for a list.
func (acc *agentAccount) isComparing(g *groupSyncState) bool {
	switch g.stage {
	case stageNotCompared, stageInSync, stageBackoff:
		return false
	case stageDigestPending: // A derived row group also waits for the lists of other kinds.
		return acc.isObjectGroup(g) && acc.isGroupComplete(g)
	default:
		return acc.isGroupComplete(g)
	}
}

func (g *groupSyncState) firstRejected() (first *linkv1.Rejected) {
	for key, item := range g.rejectedItems {
		if first == nil || key < first.GetKey() {
			first = &linkv1.Rejected{Group: g.protoGroup, Key: key, Reason: item.reason}
		}
	}
	return first
}
