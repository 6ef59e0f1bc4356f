package cache

import (
	"slices"
	"time"
)

// lockRetryQueue holds the accounts whose rows are locked by another transaction. A retry can occupy a worker for the
// database's whole lock wait timeout. To let other accounts make progress, only one retry runs at a time, in its own
// transaction. After each retry, the queue pauses for as long as that retry took.
type lockRetryQueue struct {
	accounts []*accountQueue
	// attemptStartedAt is when the current attempt started, or zero if none is in progress.
	attemptStartedAt time.Time
	// nextAttemptAt is the earliest time at which the next attempt may start.
	nextAttemptAt time.Time
}

// startAttempt returns the first task of the next account, or nil if no attempt may start now. The caller must hold the
// queue's mutex.
func (r *lockRetryQueue) startAttempt(now time.Time) *writeTask {
	if len(r.accounts) == 0 || !r.attemptStartedAt.IsZero() || now.Before(r.nextAttemptAt) {
		return nil
	}
	l := r.accounts[0]
	r.accounts, l.awaitingWorker = r.accounts[1:], false
	t := l.pop()
	l.inProgress, l.inProgressEnqueuedAt, r.attemptStartedAt = true, t.enqueuedAt, now
	return t
}

// finishLockRetry ends the current attempt, and delays the next attempt by as long as this one took. The caller must
// hold q.mu.
func (q *writeQueue) finishLockRetry() {
	elapsed := time.Since(q.lockRetries.attemptStartedAt)
	q.lockRetries.attemptStartedAt, q.lockRetries.nextAttemptAt = time.Time{}, time.Now().Add(elapsed)
	time.AfterFunc(elapsed, q.wakeWorker)
}

// requeueLocked returns tasks that are blocked by a row lock to the front of their accounts' queues. It returns the
// accounts that were not already blocked. The caller must hold q.mu.
func (q *writeQueue) requeueLocked(tasks []*writeTask) (newlyLocked []string) {
	for len(tasks) > 0 {
		l := q.accounts[tasks[0].account]
		n := slices.IndexFunc(tasks, func(t *writeTask) bool { return t.account != l.account })
		if n < 0 {
			n = len(tasks)
		}
		l.tasks, l.inProgress = slices.Concat(tasks[:n], l.tasks), false
		tasks = tasks[n:]
		if l.blockedByLock {
			q.finishLockRetry()
		} else {
			l.blockedByLock = true
			newlyLocked = append(newlyLocked, l.account)
		}
		q.schedule(l)
	}
	return newlyLocked
}
