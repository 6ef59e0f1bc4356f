package session

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/internal/catslink"
	"github.com/fairlead/fairlead/proto/cats"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// relistTimeout is how long an agent may take to list an account's resources for a resync. It leaves time for the
// comparison within the admin API's timeout.
const relistTimeout = 90 * time.Second

// Errors returned by Resync.
var (
	ErrNotAttached      = errors.New("no session on this bridge is caching the account")
	ErrKindNotCached    = errors.New("unknown or uncached kind")
	ErrDetached         = errors.New("the resync was interrupted because the account was detached; a full resync starts when the account is attached again")
	errResyncInProgress = errors.New("a resync of the account is already in progress")
	errResyncTimeout    = errors.New("the resync timed out")
)

// resyncRequest is a resync in progress that a caller is waiting for.
type resyncRequest struct {
	kind string
	// relistID identifies the relist that the resync is waiting for, and is 0 once the comparison has begun. relisted
	// is the agent's response, or nil if the agent cannot relist.
	relistID         uint64
	relisted         *linkv1.Relisted
	pendingRowGroups map[cats.Group]*adminv1.ResyncedGroup
	results          []*adminv1.ResyncedGroup
	done             chan struct{}
	err              error
}

// Resync makes the agent list an account's resources from the API server, and then compares the cached rows, including
// their bodies, with the agent's records. An older agent only compares. An empty kind selects all kinds. Resync waits
// until every row group that could be listed is either in sync or has exhausted its retries.
func (s *Service) Resync(ctx context.Context, account, kind string) (*adminv1.ResyncAccountResponse, error) {
	sess := s.holders.find(account)
	if sess == nil {
		return nil, ErrNotAttached
	}
	r, err := sess.beginResync(account, kind)
	if err != nil {
		return nil, err
	}
	select {
	case <-r.done:
	case <-sess.ctx.Done():
		sess.abortResync(account, r, ErrDetached)
	case <-ctx.Done():
		sess.abortResync(account, r, errResyncTimeout)
	}
	sess.mu.Lock()
	defer sess.mu.Unlock()
	switch {
	case r.err == nil:
		return r.report(), nil
	case !errors.Is(r.err, errResyncTimeout):
		return nil, r.err
	case r.relistID != 0:
		return nil, fmt.Errorf("%w while the agent was listing resources; check the agent's log", r.err)
	}
	return nil, fmt.Errorf("%w with %d cache groups pending, including %s; check that the agent is watching them",
		r.err, len(r.pendingRowGroups), firstRowGroupName(r.pendingRowGroups))
}

// ResyncIfAttached is like Resync, but returns a nil response and no error if this bridge does not cache the account.
func (s *Service) ResyncIfAttached(ctx context.Context, account, kind string) (*adminv1.ResyncAccountResponse, error) {
	response, err := s.Resync(ctx, account, kind)
	if errors.Is(err, ErrNotAttached) {
		return nil, nil
	}
	return response, err
}

func firstRowGroupName(pending map[cats.Group]*adminv1.ResyncedGroup) string {
	names := make([]string, 0, len(pending))
	for g := range pending {
		names = append(names, rowGroupName(catslink.RowGroupToProto(g)))
	}
	slices.Sort(names)
	return names[0]
}

func (sess *session) beginResync(account, kind string) (r *resyncRequest, err error) {
	sess.updateStateMachine(func(now time.Time) {
		if sess.resyncs[account] != nil {
			err = errResyncInProgress
			return
		}
		if sess.accounts.get(account).epoch == 0 {
			err = ErrNotAttached
			return
		}
		kind := resolveKind(kind, sess.stateMachine.ComparedTypes(account))
		sess.lastRelistID++
		r = &resyncRequest{kind: kind, relistID: sess.lastRelistID, done: make(chan struct{}),
			pendingRowGroups: map[cats.Group]*adminv1.ResyncedGroup{}}
		sess.resyncs[account] = r
		if !sess.stateMachine.Relist(now, &linkv1.Relist{Account: account, Id: r.relistID, Type: kind,
			TimeoutMs: uint32(relistTimeout.Milliseconds())}) {
			sess.beginComparison(now, account, r)
		}
	})
	return r, err
}

// continueResync begins the comparison of the resync that is waiting for relisted, if there is one. The caller holds
// the session lock.
func (sess *session) continueResync(relisted *linkv1.Relisted) {
	if r := sess.resyncs[relisted.GetAccount()]; r != nil && r.relistID != 0 && r.relistID == relisted.GetId() {
		r.relisted = relisted
		sess.beginComparison(time.Now(), relisted.GetAccount(), r)
	}
}

// beginComparison requests a comparison of the resync's row groups. The caller holds the session lock.
func (sess *session) beginComparison(now time.Time, account string, r *resyncRequest) {
	r.relistID = 0
	groups := sess.stateMachine.Recheck(now, account, r.kind)
	skipped := skippedTypes(r.relisted)
	for _, g := range groups {
		if skipped[g.GetType()] || skipped[g.GetRelType()] {
			continue
		}
		// The changes from a list reach the database before the comparison, which therefore cannot see them.
		changed := g.GetRelType() == "" && slices.Contains(r.relisted.GetChangedTypes(), g.GetType())
		r.pendingRowGroups[catslink.RowGroupFromProto(g)] = &adminv1.ResyncedGroup{Kind: g.GetType(),
			LinkedKind: g.GetRelType(), Differed: changed}
	}
	switch {
	case len(groups) == 0 && len(r.relisted.GetFailures()) == 0:
		sess.finishResync(account, kindNotCachedError(r.kind, sess.stateMachine.ComparedTypes(account)))
	case len(r.pendingRowGroups) == 0:
		sess.finishResync(account, nil)
	}
}

// abortResync ends a resync that no caller waits for anymore. The lists and the comparison continue.
func (sess *session) abortResync(account string, r *resyncRequest, err error) {
	sess.updateStateMachine(func(now time.Time) {
		if sess.resyncs[account] != r {
			return
		}
		if r.relistID != 0 {
			sess.stateMachine.Recheck(now, account, r.kind)
		}
		sess.finishResync(account, err)
	})
}

// finishResync completes the account's resync, if there is one. The caller holds the session lock.
func (sess *session) finishResync(account string, err error) {
	if r := sess.resyncs[account]; r != nil {
		delete(sess.resyncs, account)
		r.err = err
		close(r.done)
	}
}

// updateResync applies an event to the account's resync, if there is one. The caller holds the session lock.
func (sess *session) updateResync(n link.Note) {
	r := sess.resyncs[n.Account]
	if r == nil {
		return
	}
	key := catslink.RowGroupFromProto(n.Group)
	g := r.pendingRowGroups[key]
	switch {
	case n.What == link.NoteDetached || n.What == link.NoteWithdrawn:
		sess.finishResync(n.Account, ErrDetached)
	case g == nil:
	case n.What == link.NoteDiffers:
		g.Differed = true
	case n.What == link.NoteChecked:
		g.GaveUp = n.Reason != "agreed"
		r.results = append(r.results, g)
		if delete(r.pendingRowGroups, key); len(r.pendingRowGroups) == 0 {
			sess.finishResync(n.Account, nil)
		}
	}
}

// digestVerifyMode returns whether a digest is computed from the rows' contents or from their stored hashes. The
// contents are read if a cache check has found an edited row, or if a user has requested a resync.
func (sess *session) digestVerifyMode(act link.ReadDigest) cache.VerifyMode {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	r := sess.resyncs[act.Account]
	isResynced := r != nil && r.pendingRowGroups[catslink.RowGroupFromProto(act.Group)] != nil
	if act.Verify || isResynced {
		return cache.VerifyAlways
	}
	return cache.VerifyNever
}
