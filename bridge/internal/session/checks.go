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
const registryDebounceDelay = 100 * time.Millisecond

// Run looks after the accounts of all sessions until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	ticker := time.NewTicker(s.cfg.CheckInterval)
	defer ticker.Stop()
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { s.runAssigner(ctx) })
	wg.Go(func() { s.runBalancer(ctx) })
	wg.Go(func() {
		_ = s.cfg.Directory.Follow(ctx, s.cfg.ApplicationCheckInterval, "applications", s.checkApplications)
	})
	fences := time.NewTicker(min(s.cfg.CheckInterval, fenceCheckInterval))
	defer fences.Stop()
	for {
		changed := s.cfg.Accounts.Changed()
		s.reevaluateStale()
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
			// While thousands of agents connect there is always a change, and each has all sessions looked at.
			if backoff.Sleep(ctx, registryDebounceDelay) != nil {
				return nil
			}
		case <-ticker.C:
			s.sweepLeftovers(ctx)
		case <-fences.C:
			s.checkFences(ctx)
		}
	}
}

// Removed has all sessions let go of an account that is being removed. One that is released stays declared, and is
// refused: its agent says it only once, and resuming has the session ask again. So does one that was refused because
// its name is another cluster's: it is free soon.
func (s *Service) RemoveAccount(account string) {
	_, released := s.cfg.Accounts.Released()[account]
	entry, _ := s.cfg.Accounts.Get(account)
	for _, sess := range s.allSessions() {
		if !released && s.cfg.Accounts.Contests(account, sess.instanceID()) {
			continue
		}
		served := sess.serves(account)
		sess.step(func(now time.Time) {
			if released {
				sess.machine.Reconsider(now)
				return
			}
			sess.machine.Removed(now, account)
		})
		if served && !released && entry.Declared.GetDynamic() == 0 {
			sess.scheduleRedeclare(account)
		}
	}
}

// fencesInterval is how soon a session learns that its fence has gone although it writes nothing.
const fenceCheckInterval = 10 * time.Second

// compareFences finds accounts whose fence is not the session's any more: another bridge attached them, or the database
// was restored to an older state, in which a writer of that time would be let through. They are attached again.
func (s *Service) checkFences(ctx context.Context) {
	before := map[*session]map[string]uint64{}
	for _, sess := range s.allSessions() {
		before[sess] = sess.attachedEpochs()
	}
	fences, err := s.cfg.Fences.Fences(ctx)
	if err != nil {
		return // what writes will find out, and say it
	}
	for sess, epochs := range before {
		instance := sess.instanceID()
		sess.step(func(now time.Time) {
			for account, epoch := range epochs {
				// One that was attached since the fences were read has a newer one.
				if fence := fences[account]; sess.epochs[account] == epoch &&
					(fence.Epoch != epoch || fence.Holder != instance) {
					sess.machine.Fenced(now, account, epoch)
				}
			}
		})
	}
}

func (sess *session) attachedEpochs() map[string]uint64 {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	return maps.Clone(sess.epochs)
}

func (s *Service) allSessions() []*session {
	s.mu.Lock()
	defer s.mu.Unlock()
	list := make([]*session, 0, len(s.bySecret))
	for _, sess := range s.bySecret {
		list = append(list, sess)
	}
	return list
}

// reconsider has sessions ask the registry again whose accounts it sees differently by now: one was released or
// resumed, is not known any more although its agent declares it, as after a restore of the database, or was refused
// because its name was bound to another cluster.
func (s *Service) reevaluateStale() {
	if !s.cfg.Accounts.Complete() {
		return
	}
	released := s.cfg.Accounts.Released()
	for _, sess := range s.allSessions() {
		sess.mu.Lock()
		stale := false
		for account, wasReleased := range sess.declared {
			_, isReleased := released[account]
			if isReleased != wasReleased || sess.accounts[account] && !s.cfg.Accounts.Knows(account) ||
				s.cfg.Accounts.Vacated(account, sess.agent.GetInstance()) {
				stale = true
				break
			}
		}
		sess.mu.Unlock()
		if stale {
			sess.step(func(now time.Time) { sess.machine.Reconsider(now) })
		}
	}
}

// Reconsider has all sessions ask the registry again, and tell their agents what it says: the bridge's configuration
// has changed.
func (s *Service) ReevaluateAccounts() {
	for _, sess := range s.allSessions() {
		sess.step(func(now time.Time) { sess.machine.Reconsider(now) })
	}
}

// judge remembers what the registry's verdicts on accounts were made of.
func (sess *session) recordDeclared(accounts []*linkv1.Account, released map[string]time.Time) {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	sess.declared = make(map[string]bool, len(accounts))
	for _, a := range accounts {
		_, sess.declared[a.GetName()] = released[a.GetName()]
	}
}

// sweepLeftovers has rows deleted that polling wrote for accounts that sessions of this bridge hold: a Clouddriver of
// before may have gone on for a while after the account was attached. Groups that were never compared are compared
// first.
func (s *Service) sweepLeftovers(ctx context.Context) {
	s.mu.Lock()
	holders := make(map[string]*session, len(s.holders))
	for account, sess := range s.holders {
		holders[account] = sess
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
		sess := holders[account]
		sess.step(func(now time.Time) {
			for _, g := range groups {
				epoch := sess.epochs[account]
				if sess.groupsInSync[account][catslink.CatsGroup(g)] {
					sess.actions = append(sess.actions, link.Note{What: link.NoteAgreed, Account: account, Epoch: epoch,
						Group: g})
				} else {
					sess.machine.Ask(now, account, g)
				}
			}
		})
	}
}
