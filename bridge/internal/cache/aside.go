package cache

import (
	"slices"
	"time"
)

// aside are the accounts that wait for a lock that somebody else has. An attempt may hold a worker for as long as the
// database waits for locks, so they are tried one at a time, each by itself, and for no more than half of the time: the
// other accounts have the rest.
type lockRetryQueue struct {
	accounts []*accountQueue
	// began is when the attempt under way began; zero: there is none.
	attemptStartedAt time.Time
	// rests is when the next attempt may begin.
	nextAttemptAt time.Time
}

// next is the first task of the account whose turn it is; nil: no attempt may begin now. The queue's lock is held.
func (r *lockRetryQueue) startAttempt(now time.Time) *task {
	if len(r.accounts) == 0 || !r.attemptStartedAt.IsZero() || now.Before(r.nextAttemptAt) {
		return nil
	}
	l := r.accounts[0]
	r.accounts, l.scheduled = r.accounts[1:], false
	t := l.pop()
	l.inProgress, l.enqueuedAt, r.attemptStartedAt = true, t.enqueuedAt, now
	return t
}

// rest ends the attempt under way: the next one waits for as long as this one took. The queue's lock is held.
func (q *queue) finishLockRetry() {
	elapsed := time.Since(q.lockRetries.attemptStartedAt)
	q.lockRetries.attemptStartedAt, q.lockRetries.nextAttemptAt = time.Time{}, time.Now().Add(elapsed)
	time.AfterFunc(elapsed, q.wakeWorker)
}

// setAside puts tasks that wait for a lock back to where they were, and returns their accounts that did not wait for
// one before. The queue's lock is held.
func (q *queue) requeueLocked(tasks []*task) (newlyLocked []string) {
	for len(tasks) > 0 {
		l := q.accounts[tasks[0].account]
		n := slices.IndexFunc(tasks, func(t *task) bool { return t.account != l.account })
		if n < 0 {
			n = len(tasks)
		}
		l.tasks, l.inProgress = slices.Concat(tasks[:n], l.tasks), false
		tasks = tasks[n:]
		if l.blocked {
			q.finishLockRetry()
		} else {
			l.blocked = true
			newlyLocked = append(newlyLocked, l.account)
		}
		q.schedule(l)
	}
	return newlyLocked
}
