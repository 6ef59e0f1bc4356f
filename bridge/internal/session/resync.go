package session

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/cache"
	"github.com/fairlead/fairlead/internal/catslink"
	"github.com/fairlead/fairlead/proto/cats"
	"github.com/fairlead/fairlead/proto/link"
)

// Resynced is how the comparison of a group ended that a person asked for.
type Resynced struct {
	Group            cats.Group
	Differed, GaveUp bool
}

// Errors of Resync.
var (
	ErrNotHere   = errors.New("no session on this bridge is caching the account")
	ErrNoKind    = errors.New("no resources of that kind are cached")
	ErrDetached  = errors.New("the resync was interrupted because the account was detached; a full resync starts when the account is attached again")
	errUnderWay  = errors.New("a resync of the account is already in progress")
	errNotInTime = errors.New("the resync timed out")
)

// resync is a comparison that somebody waits for.
type resync struct {
	pending map[cats.Group]*Resynced
	result  []*Resynced
	ended   chan struct{}
	err     error
}

// Resync compares what is cached of an account with its agent's records, of one kind or of all (""), the stored bodies
// included, and waits until all of it agrees or was given up.
func (s *Service) Resync(ctx context.Context, account, kind string) ([]Resynced, error) {
	s.mu.Lock()
	e := s.holders[account]
	s.mu.Unlock()
	if e == nil {
		return nil, ErrNotHere
	}
	r, err := e.beginResync(account, kind)
	if err != nil {
		return nil, err
	}
	select {
	case <-r.ended:
	case <-e.ctx.Done():
		e.endResync(account, r, ErrDetached)
	case <-ctx.Done():
		e.endResync(account, r, errNotInTime)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	var list []Resynced
	for _, g := range r.result {
		list = append(list, *g)
	}
	if errors.Is(r.err, errNotInTime) {
		return list, fmt.Errorf("%w with %d cache groups pending, including %s; check that the agent is watching them", r.err, len(r.pending),
			firstGroup(r.pending))
	}
	return list, r.err
}

func firstGroup(pending map[cats.Group]*Resynced) string {
	names := make([]string, 0, len(pending))
	for g := range pending {
		names = append(names, groupName(catslink.Group(g)))
	}
	slices.Sort(names)
	return names[0]
}

func (e *session) beginResync(account, kind string) (r *resync, err error) {
	e.step(func(now time.Time) {
		if e.resyncs[account] != nil {
			err = errUnderWay
			return
		}
		if e.epochs[account] == 0 {
			err = ErrNotHere
			return
		}
		groups := e.core.Recheck(now, account, kind)
		if len(groups) == 0 {
			err = ErrNoKind
			return
		}
		r = &resync{pending: map[cats.Group]*Resynced{}, ended: make(chan struct{})}
		for _, g := range groups {
			key := catslink.CatsGroup(g)
			r.pending[key] = &Resynced{Group: key}
		}
		e.resyncs[account] = r
	})
	return r, err
}

func (e *session) endResync(account string, r *resync, err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.resyncs[account] == r {
		e.finishResync(account, err)
	}
}

// finishResync ends an account's resync, if there is one. The lock is held.
func (e *session) finishResync(account string, err error) {
	if r := e.resyncs[account]; r != nil {
		delete(e.resyncs, account)
		r.err = err
		close(r.ended)
	}
}

// resyncNote follows an account's resync. The lock is held.
func (e *session) resyncNote(n link.Note) {
	r := e.resyncs[n.Account]
	if r == nil {
		return
	}
	key := catslink.CatsGroup(n.Group)
	g := r.pending[key]
	switch {
	case n.What == link.NoteDetached || n.What == link.NoteWithdrawn:
		e.finishResync(n.Account, ErrDetached)
	case g == nil:
	case n.What == link.NoteDiffers:
		g.Differed = true
	case n.What == link.NoteChecked:
		g.GaveUp = n.Reason != "agreed"
		r.result = append(r.result, g)
		if delete(r.pending, key); len(r.pending) == 0 {
			e.finishResync(n.Account, nil)
		}
	}
}

// look is how closely a digest has to look at what the rows hold: at all of them if somebody asked for it. The first
// comparison of a group mostly follows rows that were written a moment ago, and a start has enough to do; checks come
// soon.
func (e *session) look(act link.ReadDigest) cache.Look {
	e.mu.Lock()
	defer e.mu.Unlock()
	r := e.resyncs[act.Account]
	switch {
	case r != nil && r.pending[catslink.CatsGroup(act.Group)] != nil:
		return cache.AtRows
	case act.First:
		return cache.AtHashes
	default:
		return cache.AtSomeRows
	}
}
