package accounts

import (
	"context"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/builtin"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/decision"
	"github.com/fairlead/fairlead/bridge/internal/core/session/directory"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// ResumeRemovals runs one pass over the returns and removals that another bridge left unfinished.
func (r *Registry) ResumeRemovals(ctx context.Context) error { return r.resumeRemovals(ctx) }

// Directory returns the registry's directory.
func (r *Registry) Directory() *directory.Directory {
	d, _ := r.opts.Directory.(*directory.Directory)
	return d
}

// Refresh polls the database once.
func (r *Registry) Refresh(ctx context.Context) error { return r.poll(ctx) }

// PutStaleFacts replaces an account's facts in memory with an older revision, as a delayed write would.
func (r *Registry) PutStaleFacts(name string, facts *linkv1.Facts) {
	r.mu.Lock()
	defer r.mu.Unlock()
	next := *r.accounts[name]
	next.Facts, next.revision = facts, next.revision-1
	r.putEntry(name, &next)
}

// DelayWrite returns a function that stores the account's current entry, as a write that finishes late would.
func (r *Registry) DelayWrite(name string) (finish func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	before, next := r.accounts[name], *r.accounts[name]
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.putWrittenEntry(name, before, &next)
	}
}

// FakeConfirmation replaces the wait for Clouddriver. Call it before Run.
func (r *Registry) FakeConfirmation(wait func(context.Context) error) {
	r.waitForOwner = func(ctx context.Context, _ string, _ builtin.Owner) error { return wait(ctx) }
}

func (r *Registry) WriteObservations(ctx context.Context) error { return r.writeObservations(ctx) }

func (r *Registry) ObserveRecoveries(now time.Time) { r.observeRecoveries(now) }

// settledDirectory has polled without interruption for a week.
type settledDirectory struct{ Directory }

func (settledDirectory) PollingSince() time.Time { return time.Now().Add(-7 * 24 * time.Hour) }

// SkipExpiryWarmup lets accounts expire immediately. Call it before Run.
func (r *Registry) SkipExpiryWarmup() { r.opts.Directory = settledDirectory{r.opts.Directory} }

func (r *Registry) RemoveExpired(ctx context.Context) error { return r.removeExpired(ctx) }

func (r *Registry) RemoveContested(ctx context.Context) error { return r.removeContested(ctx) }

func (r *Registry) ResumeArmoryPausedAccounts(ctx context.Context) error {
	return r.resumeArmoryPausedAccounts(ctx)
}

// RunPhase runs one phase of a return once.
func (r *Registry) RunPhase(ctx context.Context, ret store.AccountReturn) error {
	return r.runPhase(ctx, ret)
}

// DecideAgain returns the verdict that a declaration would get now. It stores nothing.
func (r *Registry) DecideAgain(ctx context.Context, v Verdict) (decision.Verdict, error) {
	verdict, _, err := r.decide(ctx, v.request)
	return verdict, err
}

// IsRejectedByDatabase reports whether a precondition of the write has failed.
func (v Verdict) IsRejectedByDatabase() bool {
	return v.rejection != nil && v.rejection.verdict.Outcome == decision.Accepted
}

// AcceptedVerdict returns the verdict of a session that already serves an account.
func AcceptedVerdict(scope Scope, dynamicAccounts DynamicAccounts, d *linkv1.Account) Verdict {
	declaration := decision.Declaration{Source: decision.FromAgent, Name: d.GetName(), Account: d, Zone: d.GetZone()}
	return Verdict{AccountVerdict: &linkv1.AccountVerdict{Account: d.GetName(), Accepted: true},
		request: request{declaration: declaration, scope: scope, dynamicAccounts: dynamicAccounts}}
}
