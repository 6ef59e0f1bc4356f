// Package rejected tracks the accounts that wait for a handover, that a bridge rejected, or that an agent cannot load.
// These accounts may not be in the registry, so they would otherwise be invisible.
//
// Each bridge stores the rejections of its own sessions, and reads the rejections of all bridges. The start time of a
// rejection is kept for a while after its session ends. The start time therefore does not reset when the agent
// reconnects, possibly to another bridge, and is rejected again.
//
// An agent does not declare an account that it cannot load, and sends a ProblemReport instead. The response lists which
// of those accounts another agent serves, and a new agent stays unready for them (the agent's startupGate). The same
// holds for an existing account that the bridge rejects.
package rejected

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/truncate"
	"github.com/fairlead/fairlead/internal/wake"
)

const (
	// pollInterval is how often the database is polled.
	pollInterval = 5 * time.Second
	// maxAccountsPerSession limits the rejections that are recorded for one agent. An agent with the wrong token can
	// have all of its accounts rejected. Waiting accounts do not count, because each has a built-in account.
	maxAccountsPerSession = 100
	// rejectionRetention is how long the start time of a rejection is kept after the rejection was last seen.
	rejectionRetention = 10 * time.Minute
	// maxNameLength and maxReasonLength are the column sizes, in characters.
	maxNameLength, maxReasonLength = 190, 1000
)

// Account is an account that a bridge rejected or an agent cannot load.
type Account struct {
	Name, Agent, Bridge, Reason string
	// Identity is the subject of the agent's identity.
	Identity string
	// Instance is the ID of the agent's process. It is empty for a load failure.
	Instance string
	Since    time.Time
	// LoadFailure is the code of Reason if the agent cannot load the account, and empty if the bridge rejected it.
	LoadFailure reasoncode.Code
	// IsWaiting is true if the agent only waits for the handover of a built-in account. Blockers then lists the
	// subjects of the known differences.
	IsWaiting bool
	Blockers  []string
}

func (a Account) String() string {
	if a.LoadFailure != "" {
		return fmt.Sprintf("agent %s cannot load the account: %s", a.Agent, a.Reason)
	}
	if a.IsWaiting && len(a.Blockers) == 0 {
		// The stored reason can still be that of a return that has just ended.
		return fmt.Sprintf("agent %s is waiting for the move of built-in account %q", a.Agent, a.Name)
	}
	if a.IsWaiting {
		return fmt.Sprintf("agent %s is waiting: %s", a.Agent, a.Reason)
	}
	return fmt.Sprintf("declared by agent %s but rejected: %s", a.Agent, a.Reason)
}

// Store persists rejections.
type Store interface {
	Rejections(ctx context.Context) ([]store.Rejection, error)
	PutRejections(ctx context.Context, list []store.Rejection) error
	DeleteRejections(ctx context.Context, list []store.Rejection) error
}

// Tracker tracks rejected accounts. It is safe for concurrent use.
type Tracker struct {
	store      Store
	bridgeName string
	log        *slog.Logger
	wakeup     chan struct{}

	mu sync.Mutex
	// rejectionsBySession holds this bridge's rejections. allRejections holds the rejections of all bridges as of the
	// last poll.
	rejectionsBySession map[string][]store.Rejection
	allRejections       []store.Rejection
	// history holds the start times of current and recent rejections.
	history map[rejectionKey]historyEntry
}

// rejectionKey identifies a rejection across agent restarts.
type rejectionKey struct{ identity, account string }

type historyEntry struct {
	startedAtMillis int64
	lastSeen        time.Time
}

// New returns an empty Tracker. Run loads the rejections.
func New(s Store, bridge string, log *slog.Logger) *Tracker {
	return &Tracker{
		store:               s,
		bridgeName:          bridge,
		log:                 log,
		wakeup:              make(chan struct{}, 1),
		rejectionsBySession: map[string][]store.Rejection{},
		history:             map[rejectionKey]historyEntry{},
	}
}

// SetRejections replaces the accounts of a session that are not accepted. Each entry needs a Name and a Reason.
func (a *Tracker) SetRejections(session, identity, agent string, accounts []Account) {
	accounts = slices.SortedFunc(slices.Values(accounts), func(a, b Account) int { return cmp.Compare(a.Name, b.Name) })
	var list []store.Rejection
	rejectedCount := 0
	for _, account := range accounts {
		row := store.Rejection{Account: account.Name, Reason: account.Reason, Verdict: reasoncode.DeclarationRejected,
			Instance: truncate.Text(account.Instance, maxNameLength)}
		if account.IsWaiting {
			row.Verdict = reasoncode.WaitingForHandover
			row.Blockers = strings.Join(account.Blockers, ",")
		} else {
			rejectedCount++
		}
		if account.IsWaiting || rejectedCount <= maxAccountsPerSession {
			list = append(list, row)
		}
	}
	a.replace(session, identity, agent, list, false)
}

// SetLoadFailures replaces the accounts that the agent of a session cannot load. Each entry needs an Account, a Reason
// and a LoadFailure. The caller limits their number.
func (a *Tracker) SetLoadFailures(session, identity, agent string, failures []store.Rejection) {
	a.replace(session, identity, agent, failures, true)
}

// replace replaces either the load failures or the other rejections of a session.
func (a *Tracker) replace(session, identity, agent string, entries []store.Rejection, areLoadFailures bool) {
	now := time.Now()
	a.mu.Lock()
	defer a.mu.Unlock()
	var list []store.Rejection
	current := map[string]bool{}
	for _, r := range entries {
		r.Bridge, r.Identity = a.bridgeName, truncate.Text(identity, maxNameLength)
		r.Account, r.Agent = truncate.Text(r.Account, maxNameLength), truncate.Text(agent, maxNameLength)
		r.Reason = truncate.Text(r.Reason, maxReasonLength)
		r.RejectedAt = a.recordStartTime(r, now.UnixMilli(), now)
		list, current[r.Account] = append(list, r), true
	}
	for _, previous := range a.rejectionsBySession[session] {
		if (previous.LoadFailure != "") != areLoadFailures {
			list = append(list, previous)
		} else if !current[previous.Account] {
			delete(a.history, rejectionKey{previous.Identity, previous.Account})
		}
	}
	if !slices.Equal(a.rejectionsBySession[session], list) {
		a.rejectionsBySession[session] = list
		a.triggerReconcile()
	}
}

// OnSessionClosed discards the rejections of a session that has ended.
func (a *Tracker) OnSessionClosed(session string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.rejectionsBySession[session]) > 0 {
		a.triggerReconcile()
	}
	delete(a.rejectionsBySession, session)
}

func (a *Tracker) triggerReconcile() {
	wake.Notify(a.wakeup)
}

// recordStartTime records a rejection in the history and returns its earliest start time. The caller must hold a.mu.
func (a *Tracker) recordStartTime(r store.Rejection, since int64, now time.Time) int64 {
	k := rejectionKey{r.Identity, r.Account}
	if m, ok := a.history[k]; ok {
		since = min(since, m.startedAtMillis)
	}
	a.history[k] = historyEntry{since, now}
	return since
}

// Run keeps the database table and the in-memory copy up to date until ctx is done.
func (a *Tracker) Run(ctx context.Context) error {
	ticker := time.NewTicker(pollInterval)
	defer ticker.Stop()
	failing := false
	for {
		err := a.reconcile(ctx)
		if err != nil && ctx.Err() == nil && !failing {
			a.log.Warn("cannot read rejected accounts from the database; using the last known list", "error", err)
		}
		failing = err != nil
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		case <-a.wakeup:
		}
	}
}

// reconcile reads all rejections and updates this bridge's rows to match its sessions. It also deletes rows that an
// earlier process with the same name left behind.
func (a *Tracker) reconcile(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, pollInterval)
	defer cancel()
	rows, err := a.store.Rejections(ctx)
	if err != nil {
		return err
	}
	now := time.Now()
	a.mu.Lock()
	for _, r := range rows {
		a.recordStartTime(r, r.RejectedAt, now)
	}
	maps.DeleteFunc(a.history, func(_ rejectionKey, m historyEntry) bool {
		return now.Sub(m.lastSeen) > rejectionRetention
	})
	all, put, drop := a.diffRows(rows)
	a.allRejections = all
	a.mu.Unlock()
	if err := a.store.PutRejections(ctx, put); err != nil {
		return err
	}
	return a.store.DeleteRejections(ctx, drop)
}

// diffRows compares the stored rows with the rejections of this bridge's sessions. It returns all current rejections,
// the rows to write and the rows to delete. The caller must hold a.mu.
func (a *Tracker) diffRows(rows []store.Rejection) (all, put, drop []store.Rejection) {
	// Agents with the same identity share one row.
	desired := map[rejectionKey]store.Rejection{}
	for _, session := range slices.Sorted(maps.Keys(a.rejectionsBySession)) {
		for _, r := range a.rejectionsBySession[session] {
			desired[rejectionKey{r.Identity, r.Account}] = r
		}
	}
	for _, r := range rows {
		k := rejectionKey{r.Identity, r.Account}
		desiredRow, isLocal := desired[k]
		desiredRow.PlanBlockers = r.PlanBlockers // Any bridge can write them.
		switch isLocal = isLocal && r.Bridge == a.bridgeName; {
		case r.Bridge != a.bridgeName && !r.BridgeDead:
			all = append(all, r)
		case !isLocal:
			drop = append(drop, r)
		case desiredRow == r:
			delete(desired, k)
			all = append(all, r)
		}
	}
	put = slices.Collect(maps.Values(desired))
	return append(all, put...), put, drop
}

// IsRejected reports whether any bridge rejects the account for agents with the given identity.
func (a *Tracker) IsRejected(identity, account string) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	matches := func(r store.Rejection) bool {
		return r.LoadFailure == "" && r.Identity == truncate.Text(identity, maxNameLength) &&
			r.Account == truncate.Text(account, maxNameLength)
	}
	for _, rejections := range a.rejectionsBySession {
		if slices.ContainsFunc(rejections, matches) {
			return true
		}
	}
	return slices.ContainsFunc(a.allRejections, matches)
}

// List returns the rejections of all bridges, sorted by name and then by age, oldest first.
func (a *Tracker) List() []Account {
	a.mu.Lock()
	rows := a.allRejections // The slice is replaced, never modified.
	a.mu.Unlock()

	list := make([]Account, 0, len(rows))
	for _, r := range rows {
		list = append(list, Account{
			Name:        r.Account,
			Agent:       r.Agent,
			Bridge:      r.Bridge,
			Reason:      r.Reason,
			Identity:    r.Identity,
			Instance:    r.Instance,
			LoadFailure: r.LoadFailure,
			IsWaiting:   r.Verdict == reasoncode.WaitingForHandover,
			Blockers:    blockersOf(r),
			Since:       time.UnixMilli(r.RejectedAt),
		})
	}
	slices.SortStableFunc(list, func(a, b Account) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), a.Since.Compare(b.Since))
	})
	return list
}

// blockersOf returns the sorted subjects from the verdict and from the last comparison.
func blockersOf(r store.Rejection) []string {
	subjects := strings.FieldsFunc(r.Blockers+","+r.PlanBlockers, func(c rune) bool { return c == ',' })
	slices.Sort(subjects)
	return slices.Compact(subjects)
}

// FirstPerAccount returns the first rejection of each account in list, sorted by name. It modifies list.
func FirstPerAccount(list []Account) []Account {
	slices.SortStableFunc(list, func(a, b Account) int { return cmp.Compare(a.Name, b.Name) })
	return slices.CompactFunc(list, func(a, b Account) bool { return a.Name == b.Name })
}
