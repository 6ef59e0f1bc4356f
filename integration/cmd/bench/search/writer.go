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
	// settleTimeout limits each wait for the agent or the writer.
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

// measureWriter returns the rows per second that the writer commits while users refresh their pages.
func (b *bench) measureWriter(ctx context.Context, users int) (rate float64, err error) {
	b.Logf("measuring the writer with %d users", users)
	group, ctx := errgroup.WithContext(ctx)
	usersCtx, stopUsers := context.WithCancel(ctx)
	defer stopUsers()
	for user := range users {
		group.Go(func() error {
			delay := pageInterval * time.Duration(user) / time.Duration(users)
			for n := user; backoff.Sleep(usersCtx, delay) == nil; n, delay = n+1, pageInterval {
				if _, _, err := b.console.load(ctx, b.pages()[n%len(b.pages())]); err != nil {
					return err
				}
			}
			return nil
		})
	}
	group.Go(func() (err error) {
		defer stopUsers()
		rate, err = b.saturateWriter(ctx)
		return err
	})
	err = group.Wait()
	return rate, err
}

// saturateWriter changes pods as fast as the writer commits them, and returns that rate.
func (b *bench) saturateWriter(ctx context.Context) (float64, error) {
	rowsWritten := func() (int, error) {
		r, err := b.admin.GetStatus(ctx, connect.NewRequest(&adminv1.GetStatusRequest{}))
		if err != nil {
			return 0, err
		}
		return int(r.Msg.GetRowsWritten()), nil
	}
	initial, err := rowsWritten()
	if err != nil {
		return 0, err
	}
	start, changed, committed := time.Now(), 0, 0
	for time.Since(start) < b.window {
		for ; changed < committed+maxUncommitted; changed++ {
			a := b.applications[changed%len(b.applications)]
			a.Cluster.Touch("pods", a.Namespace, a.Pods[changed/len(b.applications)%len(a.Pods)])
		}
		if err := backoff.Sleep(ctx, pollInterval); err != nil {
			return 0, err
		}
		total, err := rowsWritten()
		if err != nil {
			return 0, err
		}
		committed = total - initial
	}
	rate := float64(committed) / time.Since(start).Seconds()
	if committed == 0 {
		return 0, fmt.Errorf("the writer committed no rows in %s", b.window)
	}
	_, err = b.env.WaitForIdleCache(ctx)
	return rate, err
}
