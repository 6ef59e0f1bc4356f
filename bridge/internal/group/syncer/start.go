package syncer

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/job"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
)

// This file runs a sync in the background.

// syncStartTimeout is how long a sync waits for Syncer.Jobs to run, which it does once the database is available.
const syncStartTimeout = 5 * time.Second

type syncReply struct {
	rolloutID string
	result    Result
	err       error
}

// Start starts a sync, and returns the ID of its rollout once the rollout is in the journal. If the sync ends without
// a rollout, Start returns its result instead. The sync continues after ctx is done, and stops if revoked is closed.
func (sy *Syncer) Start(ctx context.Context, visible registry.Visibility, request Request,
	revoked <-chan struct{}) (rolloutID string, result Result, err error) {
	replies := make(chan syncReply, 1)
	var once sync.Once
	reply := func(r syncReply) { once.Do(func() { replies <- r }) }
	run := func(runCtx context.Context) {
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

		res, err := sy.sync(syncCtx, visible, request, func(id string) { reply(syncReply{rolloutID: id}) })
		if err != nil {
			sy.Log.Warn("a background sync failed", "group", request.Group, "error", err.Error())
		}
		reply(syncReply{result: res, err: err})
	}

	waitCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), syncStartTimeout)
	defer cancel()
	err = sy.Jobs.Submit(waitCtx, run)
	if errors.Is(err, job.ErrTooManyJobs) {
		return "", Result{}, fmt.Errorf("the bridge already runs %d syncs; nothing was changed; "+
			"retry when one of them has ended", job.MaxJobs)
	}
	if err != nil {
		return "", Result{}, errors.New("the bridge is starting or shutting down; nothing was changed")
	}

	// Wait even if the caller disconnects, because the audit log records the result. Every job replies: its operations
	// have deadlines, and a shutdown cancels it.
	r := <-replies
	return r.rolloutID, r.result, r.err
}
