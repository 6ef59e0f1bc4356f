package accounthealth

import (
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/rejected"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

// Registry provides the accounts that agents have declared.
type Registry interface {
	// List returns the accounts, sorted by name.
	List() (all []accounts.Account, revision string, complete bool)
	Get(name string) (accounts.Account, bool)
	IsComplete() bool
	PausedAccounts() map[string]time.Time
	// WaitingForArmory returns the accounts that are paused because the Armory Scale Agent serves them.
	WaitingForArmory() map[string]time.Time
	Returning() map[string]store.AccountReturn
	ReturnedAccounts() map[string]time.Time
}

// DynamicAccounts provides the dynamic accounts.
type DynamicAccounts interface {
	Get(name string) (store.DynamicAccount, bool)
	// List returns the accounts, sorted by name.
	List() (rows []store.DynamicAccount, complete bool)
}

// Observer collects the input of Evaluate. It reads only memory.
type Observer struct {
	Registry        Registry
	DynamicAccounts DynamicAccounts
	// Rejections returns the accounts that wait, that a bridge rejected or that an agent cannot load, in a new slice.
	Rejections func() []rejected.Account
	// IsBuiltIn reports whether Clouddriver has a built-in account with the name.
	IsBuiltIn func(account string) bool
}

// Snapshot is a copy of the state of some accounts.
type Snapshot struct {
	// IsComplete is false until the accounts have been loaded from the database.
	IsComplete bool
	// Registered and Dynamic are sorted by name.
	Registered []accounts.Account
	Dynamic    []store.DynamicAccount
	// Rejections can have several entries for an account, of which the first waiting and the first other one count. A
	// caller may redact them.
	Rejections []rejected.Account

	pausedAt, waitingForArmory, returnedAt map[string]time.Time
	returning                              map[string]store.AccountReturn
	isBuiltIn                              func(account string) bool
}

// Snapshot returns the state of all accounts.
func (o *Observer) Snapshot() *Snapshot {
	s := o.newSnapshot()
	s.Registered, _, s.IsComplete = o.Registry.List()
	s.Dynamic, _ = o.DynamicAccounts.List()
	return s
}

// SnapshotOf returns the state of one account. The snapshot is empty if the name is unknown.
func (o *Observer) SnapshotOf(name string) *Snapshot {
	s := o.newSnapshot()
	s.IsComplete = o.Registry.IsComplete()
	if registered, found := o.Registry.Get(name); found {
		s.Registered = []accounts.Account{registered}
	}
	if row, found := o.DynamicAccounts.Get(name); found {
		s.Dynamic = []store.DynamicAccount{row}
	}
	s.Rejections = slices.DeleteFunc(s.Rejections, func(r rejected.Account) bool { return r.Name != name })
	maps.DeleteFunc(s.returning, func(other string, _ store.AccountReturn) bool { return other != name })
	maps.DeleteFunc(s.returnedAt, func(other string, _ time.Time) bool { return other != name })
	return s
}

func (o *Observer) newSnapshot() *Snapshot {
	return &Snapshot{
		Rejections:       o.Rejections(),
		pausedAt:         o.Registry.PausedAccounts(),
		waitingForArmory: o.Registry.WaitingForArmory(),
		returning:        o.Registry.Returning(),
		returnedAt:       o.Registry.ReturnedAccounts(),
		isBuiltIn:        o.IsBuiltIn,
	}
}

// IsPaused reports whether caching is paused for an account.
func (s *Snapshot) IsPaused(name string) bool { return !s.pausedAt[name].IsZero() }

// Observations returns an observation without Details for each name, in sorted order.
func (s *Snapshot) Observations(now time.Time) iter.Seq[Observation] {
	waitingAgents, rejections := splitRejections(s.Rejections)
	returned := slices.AppendSeq(slices.Collect(maps.Keys(s.returning)), maps.Keys(s.returnedAt))
	slices.Sort(returned)
	returned = slices.Compact(returned)
	return func(yield func(Observation) bool) {
		registered := cursor[accounts.Account]{s.Registered, registeredName}
		dynamic := cursor[store.DynamicAccount]{s.Dynamic, func(a *store.DynamicAccount) string { return a.Name }}
		rejection := cursor[rejected.Account]{rejections, rejectedName}
		waiting := cursor[rejected.Account]{waitingAgents, rejectedName}
		returns := cursor[string]{returned, func(name *string) string { return *name }}
		for {
			name := min(registered.peek(), dynamic.peek(), rejection.peek(), waiting.peek(), returns.peek())
			if name == afterLastName {
				return
			}

			o := Observation{Name: name, Now: now, Registered: registered.take(name), Dynamic: dynamic.take(name),
				Rejection: rejection.take(name), WaitingAgent: waiting.take(name), PausedAt: s.pausedAt[name]}
			_, o.IsWaitingForArmory = s.waitingForArmory[name]
			if returns.take(name) != nil {
				o.ReturnedAt = s.returnedAt[name]
			}
			if ret, isReturning := s.returning[name]; isReturning {
				o.ReturningSince = time.UnixMilli(ret.Since)
				o.HasFailedPoll = ret.Outcome == store.ReturnPollFailed
			}
			if !o.IsConnected() {
				o.HasBuiltIn = s.isBuiltIn(name)
			}
			if !yield(o) {
				return
			}
		}
	}
}

// splitRejections returns each account's first waiting agent and its first rejection, sorted by name.
func splitRejections(all []rejected.Account) (waiting, rejections []rejected.Account) {
	for _, r := range all {
		if r.IsWaiting {
			waiting = append(waiting, r)
		} else {
			rejections = append(rejections, r)
		}
	}
	return rejected.FirstPerAccount(waiting), rejected.FirstPerAccount(rejections)
}

func rejectedName(a *rejected.Account) string { return a.Name }

func registeredName(a *accounts.Account) string { return a.Declaration.GetName() }

// afterLastName sorts after every name, because it is not valid UTF-8.
const afterLastName = "\xff"

// cursor reads a list that is sorted by name.
type cursor[T any] struct {
	rest   []T
	nameOf func(*T) string
}

// peek returns the next name, or afterLastName.
func (c *cursor[T]) peek() string {
	if len(c.rest) == 0 {
		return afterLastName
	}
	return c.nameOf(&c.rest[0])
}

// take removes and returns the next item if it has the name. Otherwise, it returns nil.
func (c *cursor[T]) take(name string) *T {
	if c.peek() != name {
		return nil
	}
	item := &c.rest[0]
	c.rest = c.rest[1:]
	return item
}
