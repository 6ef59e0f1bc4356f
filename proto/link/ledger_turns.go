package link

import "time"

// This file decides which operations run and which wait: each account has its share, whatever the API servers of others
// do.

// share is what an account has of the ledger.
type accountUsage struct{ running, waiting int }

// shares counts what each account has.
func (l *ledger) usageByAccount() map[string]accountUsage {
	usage := make(map[string]accountUsage)
	for _, e := range l.active {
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

// mayRun tells whether an account with this share may begin one more. One that runs none always may.
func (l *ledger) canRun(account string, s accountUsage) bool {
	maxRunning := l.cfg.Each
	if limit := l.accountLimits[account]; limit > 0 {
		maxRunning = limit
	}
	return s.running == 0 || s.running < maxRunning && l.running < l.cfg.Running
}

// limit bounds the operations of an account that run at once; 0: as for all accounts. What runs goes on.
func (l *ledger) setAccountLimit(now time.Time, account string, maxRunning int) {
	if maxRunning == l.accountLimits[account] {
		return
	}
	if maxRunning <= 0 {
		delete(l.accountLimits, account)
	} else {
		l.accountLimits[account] = maxRunning
	}
	l.startWaiting(now)
}

// admits tells whether one more operation of the account may begin or wait.
func (l *ledger) canAdmit(account string) bool {
	s := l.usageByAccount()[account]
	if l.canRun(account, s) {
		return true
	}
	full := len(l.active)-l.running >= l.cfg.Waiting
	return l.cfg.Waiting > 0 && s.waiting < l.cfg.EachWaiting && (!full || s.waiting == 0)
}

// run starts waiting operations while there is room: of the account that has the fewest under way, the oldest.
func (l *ledger) startWaiting(now time.Time) {
	usage := l.usageByAccount()
	for {
		var next *ledgerEntry
		for _, e := range l.active {
			if e.state == entryWaiting && l.canRun(e.account, usage[e.account]) &&
				(next == nil || usage[e.account].running < usage[next.account].running) {
				next = e
			}
		}
		if next == nil {
			return
		}
		s := usage[next.account]
		usage[next.account] = accountUsage{running: s.running + 1, waiting: s.waiting - 1}
		next.state, next.started, next.startedAt = entryRunning, true, now
		l.running++
		l.emit(StartOperation{
			ID:        next.id,
			Account:   next.account,
			Operation: next.operation,
			Mutation:  next.mutation,
			Timeout:   next.deadline.Sub(now),
		})
		next.operation = nil
	}
}
