package inventory

import (
	"context"
	"time"

	"github.com/fairlead/fairlead/internal/backoff"
)

const (
	// idleShare and busyShare are the shares of the time in which the index may work, including the time that it waits
	// for the database. busyShare applies while the cache writer is busy.
	idleShare = 9.0 / 10
	busyShare = 1.0 / 12
	// maxCredit is how long the index may work without a pause. A small fleet therefore never waits for the pacer.
	maxCredit = 750 * time.Millisecond
	// maxBusyCredit applies instead while the writer is busy. It is enough for the first accounts of a page.
	maxBusyCredit = 300 * time.Millisecond
	// The writer counts as busy for busyTTL after a write was older than maxWriteAge, or after it committed more than
	// maxRowsPerSecond.
	maxWriteAge      = 100 * time.Millisecond
	maxRowsPerSecond = 1000
	busyTTL          = 5 * time.Second
)

// Writer reports the load of this bridge's cache writer.
type Writer interface {
	OldestWriteAge() time.Duration
	CommittedTotals() (rows, links uint64)
}

// pacer limits the share of the time in which the index works. It is a token bucket of work time.
type pacer struct {
	writer Writer
	credit time.Duration
	// updatedAt is when credit was last updated.
	updatedAt time.Time
	busyUntil time.Time
	// sampledRows is the number of rows that the writer had committed at sampledAt.
	sampledRows uint64
	sampledAt   time.Time
	// totalWork is the duration of all steps so far.
	totalWork time.Duration
}

// run waits until the index may work, and then calls step with a deadline.
func (p *pacer) run(ctx context.Context, step func(context.Context) error) error {
	for share := p.refill(); p.credit < 0; share = p.refill() {
		delay := min(time.Duration(float64(-p.credit)/share)+time.Millisecond, time.Second)
		if err := backoff.Sleep(ctx, delay); err != nil {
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
	now, share, limit := time.Now(), idleShare, maxCredit
	if p.isWriterBusy(now) {
		share, limit = busyShare, maxBusyCredit
	}
	p.credit = min(p.credit+time.Duration(float64(min(now.Sub(p.updatedAt), time.Hour))*share), limit)
	p.updatedAt = now
	return share
}

func (p *pacer) isWriterBusy(now time.Time) bool {
	rows, _ := p.writer.CommittedTotals()
	elapsed := now.Sub(p.sampledAt)
	isBusy := p.writer.OldestWriteAge() > maxWriteAge ||
		float64(rows-p.sampledRows) > maxRowsPerSecond*max(elapsed.Seconds(), 1)
	if elapsed >= time.Second {
		p.sampledRows, p.sampledAt = rows, now
	}
	if isBusy {
		p.busyUntil = now.Add(busyTTL)
	}
	return now.Before(p.busyUntil)
}
