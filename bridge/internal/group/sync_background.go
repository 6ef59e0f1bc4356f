package group

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
)

const (
	// maxBackgroundSyncs limits the syncs that a bridge runs without a caller.
	maxBackgroundSyncs = 32
	// syncStartTimeout is how long a sync waits for BackgroundSyncs.Run, which starts after the database is available.
	syncStartTimeout = 5 * time.Second
)

// BackgroundSyncs runs syncs that outlast the request that starts them. If the bridge shuts down, their rollouts stop,
// like the rollout of a canceled command.
type BackgroundSyncs struct {
	groups *Groups
	jobs   chan *syncJob
}

// syncJob is one background sync.
type syncJob struct {
	// run runs the sync until it ends or ctx is done.
	run func(ctx context.Context)
	// reply passes the first of its calls to the caller of Start.
	reply func(syncReply)
}

type syncReply struct {
	rolloutID string
	result    SyncResult
	err       error
}

// NewBackgroundSyncs returns a BackgroundSyncs for groups.
func NewBackgroundSyncs(groups *Groups) *BackgroundSyncs {
	return &BackgroundSyncs{groups: groups, jobs: make(chan *syncJob)}
}

// Run runs the syncs that Start submits, until ctx is done.
func (b *BackgroundSyncs) Run(ctx context.Context) error {
	var workers errgroup.Group
	workers.SetLimit(maxBackgroundSyncs)
	for {
		select {
		case <-ctx.Done():
			return workers.Wait()
		case job := <-b.jobs:
			if !workers.TryGo(func() error {
				job.run(ctx)
				return nil
			}) {
				job.reply(syncReply{err: fmt.Errorf("the bridge already runs %d syncs; nothing was changed; "+
					"retry when one of them has ended", maxBackgroundSyncs)})
			}
		}
	}
}

// Start starts a sync, and returns the ID of its rollout once the rollout is in the journal. If the sync ends without
// a rollout, Start returns its result instead. The sync continues after ctx is done, and stops if revoked is closed.
func (b *BackgroundSyncs) Start(ctx context.Context, name string, accounts []string,
	revoked <-chan struct{}) (rolloutID string, result SyncResult, err error) {
	replies := make(chan syncReply, 1)
	var once sync.Once
	job := &syncJob{reply: func(r syncReply) { once.Do(func() { replies <- r }) }}
	job.run = func(runCtx context.Context) {
		syncCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
		var watcher sync.WaitGroup
		defer watcher.Wait()
		defer cancel()
		watcher.Go(func() {
			select {
			case <-runCtx.Done():
			case <-revoked:
			case <-syncCtx.Done():
			}
			cancel()
		})
		res, err := b.groups.sync(syncCtx, name, accounts, false,
			func(id string) { job.reply(syncReply{rolloutID: id}) })
		if err != nil {
			b.groups.Log.Warn("a background sync failed", "group", name, "error", err.Error())
		}
		job.reply(syncReply{result: res, err: err})
	}
	select {
	case b.jobs <- job:
	case <-time.After(syncStartTimeout):
		return "", SyncResult{}, errors.New("the bridge is starting or shutting down; nothing was changed")
	}
	// Wait even if the caller disconnects, because the audit log records the result. Every job replies: its operations
	// have deadlines, and a shutdown cancels it.
	r := <-replies
	return r.rolloutID, r.result, r.err
}
