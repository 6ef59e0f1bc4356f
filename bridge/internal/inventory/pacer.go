package inventory

import (
	"context"
	"time"
)

const (
	// idleShare and busyShare are the shares of the time in which the index may work, including the time that it waits
	// for the database. busyShare applies while the cache writer has a backlog.
	idleShare = 1.0 / 2
	busyShare = 1.0 / 20
	// maxCredit is how long the index may work without a pause. A small fleet therefore never waits for the pacer.
	maxCredit = 750 * time.Millisecond
	// The writer has a backlog for backlogTTL after one of its writes was older than maxWriteAge.
	maxWriteAge = 50 * time.Millisecond
	backlogTTL  = 10 * time.Second
)

// pacer limits the share of the time in which the index works. It is a token bucket of work time.
type pacer struct {
	oldestWriteAge func() time.Duration
	credit         time.Duration
	// updatedAt is when credit was last updated.
	updatedAt    time.Time
	backlogUntil time.Time
	// totalWork is the duration of all steps so far.
	totalWork time.Duration
}

// run waits until the index may work, and then calls step with a deadline.
func (p *pacer) run(ctx context.Context, step func(context.Context) error) error {
	for share := p.refill(); p.credit < 0; share = p.refill() {
		if err := sleep(ctx, min(time.Duration(float64(-p.credit)/share)+time.Millisecond, time.Second)); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	start := time.Now()
	err := step(ctx)
	work := time.Since(start)
	p.credit, p.totalWork = p.credit-work, p.totalWork+work
	return err
}

// refill adds the credit that has accrued, and returns the current share.
func (p *pacer) refill() float64 {
	now, share := time.Now(), idleShare
	if p.oldestWriteAge() > maxWriteAge {
		p.backlogUntil = now.Add(backlogTTL)
	}
	if now.Before(p.backlogUntil) {
		share = busyShare
	}
	p.credit = min(p.credit+time.Duration(float64(min(now.Sub(p.updatedAt), time.Hour))*share), maxCredit)
	p.updatedAt = now
	return share
}

func sleep(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
