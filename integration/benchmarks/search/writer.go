package search

import (
	"context"
	"fmt"
	"slices"
	"time"

	"connectrpc.com/connect"
	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/internal/backoff"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv/fakekube"
)

const (
	liveClusters = 10
	// maxUncommitted is how many changes the fake clusters are ahead of the writer. It is less than the number of their
	// pods, so the agent does not coalesce changes.
	maxUncommitted = 2000
	// pageInterval is how often the console refreshes a page.
	pageInterval = 5 * time.Second
	pollInterval = 50 * time.Millisecond
	// warmUpDuration is how long the writer is saturated before it is measured.
	warmUpDuration = 2 * time.Second
	// settleTimeout limits each wait for the agent, the writer or the database.
	settleTimeout = 2 * time.Minute
)

// livePopulation is the content of each fake cluster.
var livePopulation = fakekube.Population{Applications: 10, Pods: 50, Bytes: 3000}

// awaitAgent waits until the fake clusters are attached, and the cache is idle.
func (b *bench) awaitAgent(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	for {
		r, err := b.admin.ListAccounts(ctx, connect.NewRequest(&adminv1.ListAccountsRequest{}))
		if err == nil && len(r.Msg.GetAccounts()) == liveClusters &&
			!slices.ContainsFunc(r.Msg.GetAccounts(), func(a *adminv1.Account) bool {
				return a.GetState() != "connected"
			}) {
			_, err := b.env.WaitForIdleCache(ctx)
			return err
		}
		if err := backoff.Sleep(ctx, pollInterval); err != nil {
			return fmt.Errorf("the agent did not connect: %w", err)
		}
	}
}

// measureWriter keeps the writer saturated for a warm-up, and then for one period with each number of users. It returns
// the rows per second that the writer commits in each period.
func (b *bench) measureWriter(ctx context.Context, userCounts ...int) (rates []float64, err error) {
	load := &writerLoad{bench: b}
	if load.initial, err = b.rowsWritten(ctx); err != nil {
		return nil, err
	}
	if _, err := load.run(ctx, warmUpDuration); err != nil {
		return nil, err
	}
	for _, users := range userCounts {
		rate, err := b.measurePeriod(ctx, load, users)
		if err != nil {
			return nil, err
		}
		rates = append(rates, rate)
	}
	return rates, nil
}

// measurePeriod returns the rows per second that the writer commits while users refresh their pages.
func (b *bench) measurePeriod(ctx context.Context, load *writerLoad, users int) (rate float64, err error) {
	group, ctx := errgroup.WithContext(ctx)
	usersCtx, stopUsers := context.WithCancel(ctx)
	defer stopUsers()
	for user := range users {
		group.Go(func() error {
			delay := pageInterval * time.Duration(user) / time.Duration(users)
			for n := user; backoff.Sleep(usersCtx, delay) == nil; n += users {
				start := time.Now()
				if _, err := b.console.load(ctx, b.pages()[n%len(b.pages())]); err != nil {
					return err
				}
				delay = pageInterval - time.Since(start)
			}
			return nil
		})
	}
	group.Go(func() (err error) {
		defer stopUsers()
		rate, err = load.run(ctx, b.window)
		return err
	})
	err = group.Wait()
	return rate, err
}

func (b *bench) rowsWritten(ctx context.Context) (int, error) {
	r, err := b.admin.GetStatus(ctx, connect.NewRequest(&adminv1.GetStatusRequest{}))
	if err != nil {
		return 0, err
	}
	return int(r.Msg.GetRowsWritten()), nil
}

// writerLoad changes pods as fast as the writer commits them.
type writerLoad struct {
	bench *bench
	// initial is the number of rows that the writer had committed before. The other counts exclude it.
	initial, changed, committed int
}

// run continues the load for a duration, and returns the rows per second that the writer has committed.
func (l *writerLoad) run(ctx context.Context, duration time.Duration) (float64, error) {
	start, before, applications := time.Now(), l.committed, l.bench.applications
	for time.Since(start) < duration {
		for ; l.changed < l.committed+maxUncommitted; l.changed++ {
			a := applications[l.changed%len(applications)]
			a.Cluster.Touch("pods", a.Namespace, a.Pods[l.changed/len(applications)%len(a.Pods)])
		}
		if err := backoff.Sleep(ctx, pollInterval); err != nil {
			return 0, err
		}
		total, err := l.bench.rowsWritten(ctx)
		if err != nil {
			return 0, err
		}
		l.committed = total - l.initial
	}
	if l.committed == before {
		return 0, fmt.Errorf("the writer committed no rows in %s", duration)
	}
	return float64(l.committed-before) / time.Since(start).Seconds(), nil
}
