package link

import (
	"slices"
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// claimTimeout is how long a connected bridge has to resume an operation, or to acknowledge its outcome. After that,
// the operation counts as having no caller.
const claimTimeout = time.Minute

// laneKind is a class of operations that shares no limit with the other classes.
type laneKind int

const (
	// laneChanges has the mutations and their dry runs.
	laneChanges laneKind = iota
	// laneReads has all other operations except logs. A stage needs these reads before and after its changes.
	laneReads
	// laneLogs has the reads of container logs, which last as long as their callers take to read them.
	laneLogs
	laneCount
)

// isChange reports whether an operation is a mutation or the dry run of one.
func isChange(isMutation bool, op *linkv1.Operation) bool {
	return isMutation || op.GetRehearsal() != nil
}

func laneKindOf(s *linkv1.Start) laneKind {
	switch {
	case isChange(s.GetMutation(), s.GetOperation()):
		return laneChanges
	case s.GetOperation().GetLogs() != nil:
		return laneLogs
	}
	return laneReads
}

// ledgerLane holds the operations of one laneKind, and their use of the limits in LedgerConfig.
type ledgerLane struct {
	// activeEntries holds the waiting and running operations, oldest first. finishedEntries holds the operations that
	// have an outcome, oldest first. sendQueue holds the entries that may have a frame to send.
	activeEntries, finishedEntries []*ledgerEntry
	sendQueue                      queue[*ledgerEntry]
	runningCount                   int
	// resultCount counts the finished entries whose operation ran on this agent. The other finished entries only report
	// that the operation did not start or that its result is lost.
	resultCount int
	// reservedBytes is the sum of the entries' reservations.
	reservedBytes int
}

// isCrowded reports whether a lane uses more than half of its space for results or output.
func (l *operationLedger) isCrowded(lane *ledgerLane) bool {
	return lane.resultCount > l.cfg.Results/2 || lane.reservedBytes > l.cfg.Bytes/2
}

// evictUnclaimed frees the results and the output that have no caller, oldest first, while a lane is crowded. It is the
// only place where the ledger gives up a result for lack of space. Time without a session does not count, because no
// caller can claim a result then.
func (l *operationLedger) evictUnclaimed(now time.Time, lane *ledgerLane, isConnected bool) {
	for _, e := range slices.Concat(lane.finishedEntries, lane.activeEntries) {
		isAwaited := e.awaitedByBridge && !e.outcomeSent
		if isAwaited || !isConnected {
			e.claimDeadline = now.Add(claimTimeout)
		}
		if now.Before(e.claimDeadline) || !l.isCrowded(lane) {
			continue
		}

		switch {
		case e.state == entryFinished:
			l.remove(e)
		case e.state == entryRunning && !e.isMutation:
			l.discardOutput(e, "no bridge resumed the operation")
		}
	}
}

// limitRejections bounds the finished entries that never ran, which accumulate only if the bridge sends operations
// without reading the responses. It removes the oldest one, and prefers one that no bridge is waiting for.
func (l *operationLedger) limitRejections(lane *ledgerLane) {
	if len(lane.finishedEntries)-lane.resultCount <= 4*l.cfg.Results {
		return
	}
	i := slices.IndexFunc(lane.finishedEntries, func(e *ledgerEntry) bool { return !e.started && !e.awaitedByBridge })
	if i < 0 {
		i = slices.IndexFunc(lane.finishedEntries, func(e *ledgerEntry) bool { return !e.started })
	}
	l.remove(lane.finishedEntries[i])
}
