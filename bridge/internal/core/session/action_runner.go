package session

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/catslink"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// maxConcurrentActions limits the database actions that one session runs concurrently, such as reads, attaches and
// deletions of obsolete rows.
const maxConcurrentActions = 4

// actionRunner runs the actions that a session's state machine requests.
type actionRunner struct {
	session *session
	// hasDeclaredAccounts is true once the agent has declared an account.
	hasDeclaredAccounts bool
	wg                  sync.WaitGroup
	semaphore           chan struct{}
}

func newActionRunner(sess *session) *actionRunner {
	return &actionRunner{session: sess, semaphore: make(chan struct{}, maxConcurrentActions)}
}

// run starts the queued actions in order, until the queue is empty or the session ends.
func (a *actionRunner) run() {
	for a.session.ctx.Err() == nil {
		action := a.session.nextAction()
		if action == nil {
			return
		}
		start := time.Now()
		a.startAction(action)
		a.session.service.metrics.loopBusyTime.actionRunner.Since(start)
	}
}

// startAction starts one action. Writes are submitted synchronously to keep their order. All other actions run
// concurrently.
func (a *actionRunner) startAction(action link.Action) {
	switch act := action.(type) {
	case link.Declare:
		a.runAsync(func(ctx context.Context) { a.registerAccounts(ctx, act) })
	case link.StoreFacts:
		a.runAsync(func(ctx context.Context) { a.saveClusterInfo(ctx, act.Facts.GetAccount()) })
	case link.Attach:
		if !a.deferFirstSync(act) {
			a.runAsync(func(ctx context.Context) { a.attach(ctx, act) })
		}
	case link.Write:
		a.submitWrite(act)
	case link.ReadDigest:
		a.runAsync(func(ctx context.Context) {
			count, xor, err := a.cache().Digest(ctx, act.Account, act.Group, a.session.digestVerifyMode(act))
			a.session.updateStateMachine(func(now time.Time) {
				a.session.stateMachine.DigestDone(now, link.DigestResult{
					Account: act.Account,
					Epoch:   act.Epoch,
					Seq:     act.Seq,
					Count:   count,
					Xor:     xor,
					Err:     err,
				})
			})
		})
	case link.ReadEntries:
		a.runAsync(func(ctx context.Context) {
			entries, err := a.cache().Entries(ctx, act.Account, act.Group)
			a.session.updateStateMachine(func(now time.Time) {
				a.session.stateMachine.EntriesDone(now, link.EntriesResult{
					Account: act.Account,
					Epoch:   act.Epoch,
					Seq:     act.Seq,
					Entries: entries,
					Err:     err,
				})
			})
		})
	case link.ReadGroups:
		a.runAsync(func(ctx context.Context) {
			groups, err := a.cache().StoredGroups(ctx, act.Account)
			a.session.updateStateMachine(func(now time.Time) {
				if err == nil {
					a.session.accounts.get(act.Account).repair.RecordStoredGroups(act.Epoch, groups)
				}
				a.session.stateMachine.GroupsDone(now, link.GroupsResult{
					Account: act.Account,
					Epoch:   act.Epoch,
					Groups:  groups,
					Err:     err,
				})
			})
		})
	case link.Sweep:
		a.runAsync(func(ctx context.Context) {
			deleted, err := a.cache().Sweep(ctx, store.Fence{
				Account:        act.Account,
				HolderInstance: act.Instance,
				Epoch:          act.Epoch,
			}, act.Group, act.Keys)
			a.session.updateStateMachine(func(now time.Time) {
				a.session.stateMachine.SweepDone(now, link.SweepResult{
					Account: act.Account,
					Epoch:   act.Epoch,
					Seq:     act.Seq,
					Deleted: deleted,
					Fenced:  errors.Is(err, cache.ErrFenced),
					Err:     ignoreFenced(err),
				})
			})
		})
	case link.Note:
		a.handleEvent(act)
	}
}

// handleEvent handles the events that session.applyEvent queues as actions.
func (a *actionRunner) handleEvent(n link.Note) {
	switch n.What {
	case link.NoteAgreed:
		a.runAsync(func(ctx context.Context) { a.deletePolledRows(ctx, n) })
	case link.NoteProgress:
		a.runAsync(func(ctx context.Context) { a.storeKinds(ctx, n.Account) })
	default:
		// This must precede the next Attach action, which acquires the account again. The notifier has no such order.
		a.session.giveUpCaching(n.Account)
	}
}

func (a *actionRunner) cache() Cache { return a.session.service.cfg.Cache }

// runAsync runs f in a goroutine that a.wg tracks. It blocks while maxConcurrentActions are already running.
func (a *actionRunner) runAsync(f func(ctx context.Context)) {
	select {
	case a.semaphore <- struct{}{}:
	case <-a.session.ctx.Done():
		return
	}
	a.wg.Go(func() {
		defer func() { <-a.semaphore }()
		f(a.session.ctx)
	})
}

// submitWrite submits a batch to the cache writer. The writer's queue is bounded, so blocking here propagates
// backpressure from the database to the agent. If the commit completes after the session has ended, the state machine
// ignores the result.
func (a *actionRunner) submitWrite(act link.Write) {
	done := func(r cache.Result) {
		a.session.updateStateMachine(func(now time.Time) {
			a.session.stateMachine.WriteDone(now, link.WriteResult{
				Account:  act.Account,
				Epoch:    act.Epoch,
				Seq:      act.Seq,
				Rejected: r.Rejections,
				Fenced:   errors.Is(r.Err, cache.ErrFenced),
				Err:      ignoreFenced(r.Err),
			})
		})
	}
	if err := a.cache().Submit(a.session.ctx, cache.Write{
		Account:       act.Account,
		AgentInstance: act.Instance,
		Epoch:         act.Epoch,
		Changes:       act.Changes,
	}, done); err != nil {
		done(cache.Result{Err: err})
	}
}

func ignoreFenced(err error) error {
	if errors.Is(err, cache.ErrFenced) {
		return nil
	}
	return err
}

func (a *actionRunner) registerAccounts(ctx context.Context, act link.Declare) {
	sess, cfg := a.session, a.session.service.cfg
	sess.mu.Lock()
	first := !sess.helloHandled
	sess.helloHandled = true
	sess.mu.Unlock()
	if first {
		sess.service.metrics.sessionsOpened.Inc()
		sess.log.Info("session opened", "agent", act.Agent.GetName(), "instance", act.Agent.GetInstance(),
			"version", act.Agent.GetVersion(),
			"remote", sess.remoteAddr, "identity", sess.identity.ID(), "accounts", len(act.Accounts))
		previous, idConflict := sess.service.registerProcess(sess)
		if idConflict {
			sess.recordRejection(rejectedInstanceID, "",
				"the agent uses the instance ID of an agent with a different identity; it will not receive that agent's operations")
		}
		if previous != nil {
			previous.updateStateMachine(func(now time.Time) {
				previous.stateMachine.Close(now, linkv1.Close_CODE_REPLACED, "replaced by a newer session of the same agent process", 0)
			})
		}
	}
	sess.reconnectIfPolicyChanged()
	sess.registerInDirectory()
	sess.publishDeclaredAccounts(act.Accounts)
	sess.recordDeclaredAccounts(act.Accounts)
	declared, err := cfg.Accounts.Declare(ctx, act.Agent, sess.identity, sess.servableDynamicAccounts(), act.Accounts)
	if err == nil {
		sess.publishRejectedAccounts(declared)
	}
	var verdicts []*linkv1.AccountVerdict
	for _, verdict := range declared {
		verdicts = append(verdicts, verdict.AccountVerdict)
	}
	a.hasDeclaredAccounts = a.hasDeclaredAccounts || len(act.Accounts) > 0
	if err == nil && len(act.Removed) > 0 {
		var removalVerdicts []*linkv1.AccountVerdict
		removalVerdicts, err = a.removeAccounts(ctx, act.Removed)
		verdicts = append(verdicts, removalVerdicts...)
	}
	if err != nil && ctx.Err() == nil {
		sess.log.Warn("failed to process the agent's accounts; retrying", "accounts", len(act.Accounts),
			"removed", len(act.Removed), "error", err.Error())
	}
	sess.updateStateMachine(func(now time.Time) {
		sess.isDeclaring = err != nil // The state machine retries after an error.
		sess.recordVerdicts(declared)
		sess.stateMachine.DeclareDone(now, verdicts, err)
	})
	for _, account := range act.Accounts {
		sess.service.Settings.MarkChanged(account.GetName())
	}
}

// saveClusterInfo writes an account's pending cluster info to the registry. It repeats while newer cluster info
// arrives.
func (a *actionRunner) saveClusterInfo(ctx context.Context, account string) {
	for f := a.session.takeClusterInfo(account); f != nil; f = a.session.takeClusterInfo(account) {
		if err := a.session.service.cfg.Accounts.SetFacts(ctx, f); err != nil {
			if a.session.requeueClusterInfo(f) && ctx.Err() == nil {
				a.session.log.Warn("failed to store cluster information; retrying", "account", account,
					"error", err.Error())
			}
			return
		}
	}
	a.session.updateStateMachine(func(time.Time) { a.session.reconcileKinds(account, false) })
}

// deletePolledRows deletes the rows that Clouddriver wrote while it polled the cluster itself, before the account had
// an agent. It handles one row group, and runs only after the agent's own rows in that row group are complete.
func (a *actionRunner) deletePolledRows(ctx context.Context, n link.Note) {
	deleted, err := a.cache().DeleteOrphanedRows(ctx, store.Fence{
		Account:        n.Account,
		HolderInstance: a.session.InstanceID(),
		Epoch:          n.Epoch,
	}, n.Group)
	switch {
	case err != nil && ctx.Err() == nil && !errors.Is(err, cache.ErrFenced):
		a.session.log.Warn("failed to delete rows left by Clouddriver's polling", "account", n.Account,
			"group", catslink.RowGroupName(n.Group),
			"error", err.Error())
	case deleted > 0:
		a.session.service.CacheChecks.ObservePolledRows(n.Account, a.session.service.repairer.LastPollEnd(n.Account))
		a.session.log.Info("deleted rows left by Clouddriver's polling", "account", n.Account,
			"group", catslink.RowGroupName(n.Group),
			"rows", deleted)
	}
}
