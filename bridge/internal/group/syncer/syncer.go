package syncer

import (
	"cmp"
	"context"
	"crypto/rand"
	"log/slog"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/compare"
	"github.com/fairlead/fairlead/bridge/internal/group/deploy"
	"github.com/fairlead/fairlead/bridge/internal/group/job"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/planset"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
)

// Syncer rolls out the desired state of a group to the members that lack it.
type Syncer struct {
	Directory *registry.Directory
	Comparer  *compare.Comparer
	Journal   *journal.Journal
	Deployer  *deploy.Deployer
	// Jobs runs the syncs of Start. If the bridge shuts down, their rollouts stop, like that of a canceled command.
	Jobs *job.Runner
	Log  *slog.Logger
}

// Request describes a sync.
type Request struct {
	Group string
	// Accounts selects members. If it is empty, all members are synced.
	Accounts []string
	// DryRun only validates the changes with a server-side dry run.
	DryRun bool
	// Overwrite also replaces edits, and changes that are or may be newer than the desired state.
	Overwrite bool

	// lease is set for an automatic sync.
	lease *leasedSync
}

func (r Request) selectMembers(members []string) []string {
	return slices.DeleteFunc(slices.Clone(members), func(account string) bool {
		return len(r.Accounts) > 0 && !slices.Contains(r.Accounts, account)
	})
}

// Sync rolls out the group's desired state to the accounts that are out of sync.
func (sy *Syncer) Sync(ctx context.Context, visible registry.Visibility, r Request) (Result, error) {
	return sy.sync(ctx, visible, r, func(string) {})
}

// sync implements Sync. It calls onStarted once its rollout is in the journal.
func (sy *Syncer) sync(ctx context.Context, visible registry.Visibility, r Request,
	onStarted func(rolloutID string)) (Result, error) {
	spec, members, err := sy.Directory.RequireMembers(r.Group, r.Accounts)
	if err != nil {
		return Result{}, err
	}
	req := deploy.SyncRequest{Set: planset.New(spec, nil), ID: rand.Text(), RequestedAt: time.Now(), DryRun: r.DryRun}
	req.Members = r.selectMembers(members)
	if r.lease != nil {
		req.ID = r.lease.rolloutID
		spec.MaxConcurrent = cmp.Or(spec.MaxConcurrent, maxAutoSyncMembers)
		// One agent that disconnects again must not block the other members.
		spec.SkipDisconnected = true
		spec.WaitForDisconnected = 0
	}
	req.OnRecorded = func() { onStarted(req.ID) }

	p := &planner{Syncer: sy, spec: spec, members: members, visible: visible, overwrite: r.Overwrite, lease: r.lease}
	items, unrepeatable, err := p.plan(ctx, &req)
	if err != nil {
		return Result{}, err
	}

	outcome, err := sy.Deployer.RunSync(ctx, req)
	if err != nil {
		return Result{}, err
	}
	for i, account := range req.Members {
		setProblems(account, items[i], outcome)
	}

	if !r.DryRun {
		err = p.checkAndRecord(ctx, req, items, unrepeatable, outcome)
	}
	return p.newResult(req.Members, items, unrepeatable, outcome), cmp.Or(err, ctx.Err())
}
