package session

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/catslink"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// This file looks after accounts between their attach and their end: what the registry says of them may change, polling
// may leave rows behind, and people ask for comparisons.

// calm is how long changes of the registry are collected.
const calm = 100 * time.Millisecond

// Run looks after the accounts of all sessions until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	ticker := time.NewTicker(s.cfg.CheckInterval)
	defer ticker.Stop()
	var sharing sync.WaitGroup
	defer sharing.Wait()
	sharing.Go(func() { s.share(ctx) })
	sharing.Go(func() { s.balance(ctx) })
	sharing.Go(func() { _ = s.cfg.Directory.Follow(ctx, s.cfg.Oversight, "applications", s.oversee) })
	fences := time.NewTicker(min(s.cfg.CheckInterval, fencesInterval))
	defer fences.Stop()
	for {
		changed := s.cfg.Accounts.Changed()
		s.reconsider()
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
			// While thousands of agents connect there is always a change, and each has all sessions looked at.
			if backoff.Sleep(ctx, calm) != nil {
				return nil
			}
		case <-ticker.C:
			s.sweepLeftovers(ctx)
		case <-fences.C:
			s.compareFences(ctx)
		}
	}
}

// Removed has all sessions let go of an account that is being removed. One that is released stays declared, and is
// refused: its agent says it only once, and resuming has the session ask again. So does one that was refused because
// its name is another cluster's: it is free soon.
func (s *Service) Removed(account string) {
	_, released := s.cfg.Accounts.Released()[account]
	known, _ := s.cfg.Accounts.Get(account)
	for _, e := range s.all() {
		if !released && s.cfg.Accounts.Contests(account, e.instance()) {
			continue
		}
		served := e.serves(account)
		e.step(func(now time.Time) {
			if released {
				e.core.Reconsider(now)
				return
			}
			e.core.Removed(now, account)
		})
		if served && !released && known.Declared.GetDynamic() == 0 {
			e.missed(account)
		}
	}
}

// fencesInterval is how soon a session learns that its fence has gone although it writes nothing.
const fencesInterval = 10 * time.Second

// compareFences finds accounts whose fence is not the session's any more: another bridge attached them, or the database
// was restored to an older state, in which a writer of that time would be let through. They are attached again.
func (s *Service) compareFences(ctx context.Context) {
	before := map[*session]map[string]uint64{}
	for _, e := range s.all() {
		before[e] = e.attachedAt()
	}
	fences, err := s.cfg.Fences.Fences(ctx)
	if err != nil {
		return // what writes will find out, and say it
	}
	for e, epochs := range before {
		instance := e.instance()
		e.step(func(now time.Time) {
			for account, epoch := range epochs {
				// One that was attached since the fences were read has a newer one.
				if held := fences[account]; e.epochs[account] == epoch &&
					(held.Epoch != epoch || held.Holder != instance) {
					e.core.Fenced(now, account, epoch)
				}
			}
		})
	}
}

func (e *session) attachedAt() map[string]uint64 {
	e.mu.Lock()
	defer e.mu.Unlock()
	return maps.Clone(e.epochs)
}

func (s *Service) all() []*session {
	s.mu.Lock()
	defer s.mu.Unlock()
	list := make([]*session, 0, len(s.bySecret))
	for _, e := range s.bySecret {
		list = append(list, e)
	}
	return list
}

// reconsider has sessions ask the registry again whose accounts it sees differently by now: one was released or
// resumed, is not known any more although its agent declares it, as after a restore of the database, or was refused
// because its name was bound to another cluster.
func (s *Service) reconsider() {
	if !s.cfg.Accounts.Complete() {
		return
	}
	released := s.cfg.Accounts.Released()
	for _, e := range s.all() {
		e.mu.Lock()
		stale := false
		for account, was := range e.judged {
			_, is := released[account]
			if is != was || e.accounts[account] && !s.cfg.Accounts.Knows(account) ||
				s.cfg.Accounts.Vacated(account, e.agent.GetInstance()) {
				stale = true
				break
			}
		}
		e.mu.Unlock()
		if stale {
			e.step(func(now time.Time) { e.core.Reconsider(now) })
		}
	}
}

// Reconsider has all sessions ask the registry again, and tell their agents what it says: the bridge's configuration
// has changed.
func (s *Service) Reconsider() {
	for _, e := range s.all() {
		e.step(func(now time.Time) { e.core.Reconsider(now) })
	}
}

// judge remembers what the registry's verdicts on accounts were made of.
func (e *session) judge(accounts []*linkv1.Account, released map[string]time.Time) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.judged = make(map[string]bool, len(accounts))
	for _, a := range accounts {
		_, e.judged[a.GetName()] = released[a.GetName()]
	}
}

// sweepLeftovers has rows deleted that polling wrote for accounts that sessions of this bridge hold: a Clouddriver of
// before may have gone on for a while after the account was attached. Groups that were never compared are compared
// first.
func (s *Service) sweepLeftovers(ctx context.Context) {
	s.mu.Lock()
	holders := make(map[string]*session, len(s.holders))
	for account, e := range s.holders {
		holders[account] = e
	}
	s.mu.Unlock()
	found, err := s.cfg.Cache.Leftovers(ctx, func(account string) bool { return holders[account] != nil })
	if err != nil {
		if ctx.Err() == nil {
			s.cfg.Log.Warn("failed to check for rows left by Clouddriver's polling; will retry", "error", err.Error())
		}
		return
	}
	for account, groups := range found {
		e := holders[account]
		e.step(func(now time.Time) {
			for _, g := range groups {
				epoch := e.epochs[account]
				if e.groups[account][catslink.CatsGroup(g)] {
					e.work = append(e.work, link.Note{What: link.NoteAgreed, Account: account, Epoch: epoch, Group: g})
				} else {
					e.core.Ask(now, account, g)
				}
			}
		})
	}
}
