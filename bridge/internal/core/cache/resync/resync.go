// Package resync runs the resyncs that users request. The agent lists an account's resources again, and the bridge then
// compares every cached row with the agent's records.
//
// Invariants:
//   - An account has at most one resync in each session.
//   - A resync that its caller abandons still compares the rows.
package resync

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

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
	ErrNotAttached   = errors.New("no session on this bridge is caching the account")
	ErrKindNotCached = errors.New("unknown or uncached kind")
	ErrDetached      = errors.New("the resync was interrupted because the account was detached; a full resync starts when the account is attached again")
	ErrInProgress    = errors.New("a resync of the account is already in progress")
	ErrTimeout       = errors.New("the resync timed out")
)

// Session is the session that caches an account.
type Session interface {
	// Context ends with the session.
	Context() context.Context
	// UpdateResyncs calls update under the session's lock, and then runs the resulting actions of the state machine.
	UpdateResyncs(account string, update func(now time.Time, machine *link.Bridge, t *Tracker, isAttached bool))
}

// Runner runs the resyncs of one bridge.
type Runner struct {
	// CachingSession returns the session that caches an account, or nil.
	CachingSession func(account string) Session
}

// request is a resync in progress that a caller is waiting for. The session's lock guards it until done is closed.
type request struct {
	kind string
	// relistID identifies the relist that the resync is waiting for, and is 0 once the comparison has begun. relisted
	// is the agent's response.
	relistID         uint64
	relisted         *linkv1.Relisted
	pendingRowGroups map[cats.Group]*adminv1.ResyncedGroup
	results          []*adminv1.ResyncedGroup
	done             chan struct{}
	err              error
}

// Resync makes the agent list an account's resources from the API server, and then compares the cached rows, including
// their bodies, with the agent's records. An empty kind selects all kinds. Resync waits
// until every row group that could be listed is either in sync or has exhausted its retries.
func (runner Runner) Resync(ctx context.Context, account, kind string) (*adminv1.ResyncAccountResponse, error) {
	sess := runner.CachingSession(account)
	if sess == nil {
		return nil, ErrNotAttached
	}
	var r *request
	err := ErrNotAttached
	sess.UpdateResyncs(account, func(now time.Time, machine *link.Bridge, t *Tracker, isAttached bool) {
		if isAttached {
			r, err = t.begin(now, machine, account, kind)
		}
	})
	if err != nil {
		return nil, err
	}

	abort := func(cause error) {
		sess.UpdateResyncs(account, func(now time.Time, machine *link.Bridge, t *Tracker, _ bool) {
			t.abort(now, machine, account, r, cause)
		})
	}
	select {
	case <-r.done:
	case <-sess.Context().Done():
		abort(ErrDetached)
	case <-ctx.Done():
		abort(ErrTimeout)
	}
	return r.result()
}

// result returns the outcome of a resync that has ended.
func (r *request) result() (*adminv1.ResyncAccountResponse, error) {
	switch {
	case r.err == nil:
		return r.report(), nil
	case !errors.Is(r.err, ErrTimeout):
		return nil, r.err
	case r.relistID != 0:
		return nil, fmt.Errorf("%w while the agent was listing resources; check the agent's log", r.err)
	}
	return nil, fmt.Errorf("%w with %d cache groups pending, including %s; check that the agent is watching them",
		r.err, len(r.pendingRowGroups), firstRowGroupName(r.pendingRowGroups))
}

// ResyncIfAttached is like Resync, but returns a nil response and no error if this bridge does not cache the account.
func (runner Runner) ResyncIfAttached(ctx context.Context, account,
	kind string) (*adminv1.ResyncAccountResponse, error) {
	response, err := runner.Resync(ctx, account, kind)
	if errors.Is(err, ErrNotAttached) {
		return nil, nil
	}
	return response, err
}

func firstRowGroupName(pending map[cats.Group]*adminv1.ResyncedGroup) string {
	names := make([]string, 0, len(pending))
	for g := range pending {
		names = append(names, catslink.RowGroupName(catslink.RowGroupToProto(g)))
	}
	slices.Sort(names)
	return names[0]
}
