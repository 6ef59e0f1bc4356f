package link

import "time"

// This file schedules the operations of a lane fairly, so that one account's slow API server cannot block other
// accounts.

// accountOperationCounts counts one account's running and waiting operations.
type accountOperationCounts struct{ running, waiting int }

// operationCountsByAccount counts the running and waiting operations of each account.
func (lane *ledgerLane) operationCountsByAccount() map[string]accountOperationCounts {
	usage := make(map[string]accountOperationCounts)
	for _, e := range lane.activeEntries {
		s := usage[e.account]
		if e.state == entryRunning {
			s.running++
		} else {
			s.waiting++
		}
		usage[e.account] = s
	}
	return usage
}

// canRun reports whether an account with the operation counts s may start another operation. An operation starts only
// if there is space for its result. The concurrency limits never stop an account with no running operation.
func (l *operationLedger) canRun(lane *ledgerLane, account string, s accountOperationCounts) bool {
	if lane.runningCount+lane.resultCount >= l.cfg.Results {
		return false
	}
	if s.running == 0 {
		return true
	}

	maxRunning := l.cfg.Each
	if limit := l.maxRunningByAccount[account]; limit > 0 {
		maxRunning = limit
	}
	return s.running < maxRunning && lane.runningCount < l.cfg.Running
}

// setAccountLimit sets an account's concurrency limit. Zero restores the default. Running operations are not affected.
func (l *operationLedger) setAccountLimit(now time.Time, account string, maxRunning int) {
	if maxRunning == l.maxRunningByAccount[account] {
		return
	}
	if maxRunning <= 0 {
		delete(l.maxRunningByAccount, account)
	} else {
		l.maxRunningByAccount[account] = maxRunning
	}
	for i := range l.lanes {
		l.startWaitingOperations(now, &l.lanes[i])
	}
}

// canAdmit reports whether another operation for the account may start or be queued.
func (l *operationLedger) canAdmit(lane *ledgerLane, account string) bool {
	s := lane.operationCountsByAccount()[account]
	if l.canRun(lane, account, s) {
		return true
	}
	full := len(lane.activeEntries)-lane.runningCount >= l.cfg.Waiting
	return l.cfg.Waiting > 0 && s.waiting < l.cfg.EachWaiting && (!full || s.waiting == 0)
}

// startWaitingOperations starts waiting operations until a concurrency limit is reached. Each time, it picks the
// account with the fewest running operations and starts that account's oldest waiting operation.
func (l *operationLedger) startWaitingOperations(now time.Time, lane *ledgerLane) {
	if len(lane.activeEntries) == lane.runningCount {
		return
	}
	usage := lane.operationCountsByAccount()
	for {
		var next *ledgerEntry
		for _, e := range lane.activeEntries {
			if e.state == entryWaiting && l.canRun(lane, e.account, usage[e.account]) &&
				(next == nil || usage[e.account].running < usage[next.account].running) {
				next = e
			}
		}
		if next == nil {
			return
		}
		s := usage[next.account]
		usage[next.account] = accountOperationCounts{running: s.running + 1, waiting: s.waiting - 1}
		next.state, next.started, next.startedAt = entryRunning, true, now
		lane.runningCount++
		l.emit(StartOperation{
			ID:        next.id,
			Account:   next.account,
			Operation: next.operation,
			Mutation:  next.isMutation,
			Timeout:   next.deadline.Sub(now),
		})
		next.operation = nil
	}
}
