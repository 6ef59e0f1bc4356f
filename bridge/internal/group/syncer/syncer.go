package syncer

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/compare"
	"github.com/fairlead/fairlead/bridge/internal/group/deploy"
	"github.com/fairlead/fairlead/bridge/internal/group/job"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/planset"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	"github.com/fairlead/fairlead/internal/reasoncode"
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

	// claim is set for an automatic sync.
	claim *claim
}

func (r Request) selectMembers(members []string) []string {
	return slices.DeleteFunc(slices.Clone(members), func(account string) bool {
		return len(r.Accounts) > 0 && !slices.Contains(r.Accounts, account)
	})
}

// Result is the result of Sync.
type Result struct {
	Accounts []AccountResult
	// ObjectCount counts the objects in the desired state, including the outdated ones.
	ObjectCount int
	// OutdatedKeys lists the keys of the objects that were skipped because their stored state may be out of date.
	OutdatedKeys []string
	// OutdatedCauses has the cause and the next step for each outdated key.
	OutdatedCauses map[string]string
	// Error explains why the sync's rollout did not succeed. It is empty on success.
	Error     string
	ErrorCode reasoncode.Code
}

// AccountResult is the result of a sync for one account.
type AccountResult struct {
	Account string
	// OutOfSyncObjects lists the objects that differed from the desired state or were not checked. It has the
	// first outdated object in which the account may differ from the others, and the objects whose delete it missed.
	OutOfSyncObjects []OutOfSyncObject
}

// OutOfSyncObject is an object that was missing from an account or had a different version.
type OutOfSyncObject struct {
	// Key identifies the object, such as "deployment/shop/web".
	Key string
	// Missing, Differs and Unverified are all false if the object was not checked. An unverified object has its
	// manifest, but has not passed its health checks and verification Jobs.
	Missing, Differs, Unverified bool
	// Problem is why the object is still out of sync or is not healthy.
	Problem     string
	ProblemCode reasoncode.Code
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
	if r.claim != nil {
		req.ID = r.claim.rolloutID
		spec.MaxConcurrent = cmp.Or(spec.MaxConcurrent, maxAutoSyncMembers)
		// One agent that disconnects again must not block the other members.
		spec.SkipDisconnected = true
		spec.WaitForDisconnected = 0
	}
	req.OnRecorded = func() { onStarted(req.ID) }

	p := &planner{Syncer: sy, spec: spec, members: members, visible: visible, overwrite: r.Overwrite, claim: r.claim}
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

// plan applies every rule, and sets the plans of a request. Its results are in the order of req.Members.
func (p *planner) plan(ctx context.Context, req *deploy.SyncRequest) ([][]*item, []unrepeatableChanges, error) {
	if err := p.load(ctx, req.Members); err != nil {
		return nil, nil, err
	}
	req.Interrupted = p.interrupted

	items, err := p.findItems(ctx, req.Members)
	if err != nil {
		return nil, nil, err
	}
	if p.isAutomatic() {
		req.Admit, err = p.applyCopyCheck(ctx, req.Members, items)
		if err != nil {
			return nil, nil, err
		}
	}

	unrepeatable, err := p.checkUnrepeatable(ctx, req.Members)
	if err != nil {
		return nil, nil, err
	}
	return items, unrepeatable, p.planMembers(ctx, *req, items)
}

// checkAndRecord checks the applied items, and records the result of the sync. A canceled sync records it unchecked.
func (p *planner) checkAndRecord(ctx context.Context, req deploy.SyncRequest, items [][]*item,
	unrepeatable []unrepeatableChanges, outcome deploy.SyncOutcome) error {
	if ctx.Err() == nil {
		if err := p.checkApplied(ctx, req, items); err != nil {
			return err
		}
	}
	if err := p.recordDeliveries(ctx, req, items, unrepeatable, outcome); err != nil {
		return err
	}
	if p.isAutomatic() {
		p.claim.isRecorded = true
	}
	return nil
}

// setProblems sets the problem of each item that the rollout did not repair. It uses the redacted reasons, because the
// caller of a sync did not supply the manifests and must not see their content.
func setProblems(account string, items []*item, outcome deploy.SyncOutcome) {
	m := findMember(outcome, account)
	failedObject := outcome.FailedObjectByMember[account]
	// The failed object can also be a verification Job, whose failure concerns every item.
	hasFailedItem := failedObject != "" &&
		slices.ContainsFunc(items, func(it *item) bool { return it.Object.Key == failedObject })

	for _, it := range items {
		if it.hasProblem() {
			continue
		}
		switch {
		case m.HasSucceeded() && wasWaveInterrupted(outcome, m.Wave): // The soak may not have ended.
			it.problem = rollout.Problemf(reasoncode.Interrupted, "applied, but the sync stopped during its checks")
		case m.HasSucceeded():
			if len(it.Unrepaired) > 0 {
				it.problem = unrepairedProblem(it.Unrepaired[0].Field)
			}
		case m.Phase == rollout.Pending:
			it.problem = rollout.Problemf(reasoncode.NotStarted, "not started")
		case hasFailedItem && it.Object.Key != failedObject:
			it.problem = blockedBy(failedObject)
		default:
			it.problem = rollout.Problemf(cmp.Or(m.ReasonCode, reasoncode.NotReady), "%s",
				cmp.Or(m.Reason, "not healthy yet"))
		}
	}
}

// wasWaveInterrupted reports whether an interruption has stopped a sync during the given wave.
func wasWaveInterrupted(outcome deploy.SyncOutcome, wave int) bool {
	return outcome.Outcome == rollout.Stopped && outcome.WasInterrupted() && wave == outcome.StartedWaveCount
}

// findMember returns the state of an account in a sync's rollout. An account that took no part is pending.
func findMember(outcome deploy.SyncOutcome, account string) rollout.Member {
	if i := slices.IndexFunc(outcome.Members, func(m rollout.Member) bool { return m.Name == account }); i >= 0 {
		return outcome.Members[i]
	}
	return rollout.Member{Phase: rollout.Pending}
}

// checkApplied checks the applied items again. A controller or an automatic rollback may have reverted them.
func (sy *Syncer) checkApplied(ctx context.Context, req deploy.SyncRequest, items [][]*item) error {
	appliedObjects := func(i int) (applied []*compare.DeployedObject) {
		for _, it := range items[i] {
			if !it.hasProblem() {
				applied = append(applied, it.Object)
			}
		}
		return applied
	}
	return sy.Comparer.CheckEach(ctx, req.Spec, req.Members, appliedObjects, func(i int, d compare.Difference) {
		it := items[i][slices.IndexFunc(items[i], func(it *item) bool { return it.Object == d.Object })]
		if d.Action == diff.Unknown {
			it.problem = rollout.Problemf(d.ReasonCode, "applied, but not verified: %s", d.Note)
		} else if d.Action != diff.Unchanged {
			it.problem = rollout.Problemf(reasoncode.Mismatch, `applied, but still differs; see "fairlead group drift"`)
		}
	})
}

func (p *planner) newResult(accounts []string, items [][]*item, unrepeatable []unrepeatableChanges,
	outcome deploy.SyncOutcome) Result {
	r := Result{ObjectCount: len(p.objects) + len(p.outdated), OutdatedCauses: map[string]string{},
		Error: outcome.ErrorMessage}
	if r.Error != "" {
		r.ErrorCode = outcome.OutcomeCode()
	}

	for _, o := range p.outdated {
		r.OutdatedCauses[o.Key] = o.Problem
	}
	r.OutdatedKeys = slices.Sorted(maps.Keys(r.OutdatedCauses))

	for i, account := range accounts {
		var objects []OutOfSyncObject
		for _, it := range items[i] {
			objects = append(objects, OutOfSyncObject{Key: it.Object.Key, Missing: it.Action == diff.Missing,
				Differs: it.Action == diff.Updated, Unverified: it.Action == diff.Unchanged, Problem: it.problem.Reason,
				ProblemCode: it.problem.ReasonCode})
		}
		objects = append(objects, unrepeatable[i].outOfSync...)
		r.Accounts = append(r.Accounts, AccountResult{Account: account, OutOfSyncObjects: objects})
	}
	return r
}

// formatKey returns the key of an object without its empty namespace.
func formatKey(key string) string { return strings.Replace(key, "//", "/", 1) }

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
