package plugin

import (
	"maps"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

// accountList tracks the accounts that one plugin has received. An update visits only the changed accounts.
type accountList struct {
	opts *Options
	// request has the types of messages that the plugin supports.
	request *clouddriverv1.WatchAccountsRequest
	// isUnverified keeps the list incomplete, because its accounts may come from the wrong database.
	isUnverified bool

	// sourceRevision is the argument for the next call of Accounts.ListChanges.
	sourceRevision uint64
	isComplete     bool
	entries        map[string]*accountEntry
	// digest covers all entries. It depends only on their content, so it is stable across restarts and bridges.
	digest       contentDigest
	kindSets     map[string]*sharedKindSet
	lastKinds    kindSet
	sentRevision string
}

// sharedKindSet is a set of custom kinds with the number of entries that refer to it.
type sharedKindSet struct {
	message    *clouddriverv1.CustomKindSet
	references int
}

func newAccountList(opts *Options, request *clouddriverv1.WatchAccountsRequest) *accountList {
	return &accountList{opts: opts, request: request, entries: map[string]*accountEntry{},
		kindSets: map[string]*sharedKindSet{}}
}

// nextMessage returns the message that brings the plugin up to date. It reads the accounts only if hasChanged is true.
func (l *accountList) nextMessage(hasChanged bool,
	capture *clouddriverv1.Capture) (*clouddriverv1.WatchAccountsResponse, error) {
	wasComplete := l.isComplete
	message := &clouddriverv1.WatchAccountsResponse{Delta: true,
		CustomKindSets: map[string]*clouddriverv1.CustomKindSet{}}
	if hasChanged {
		l.applyChanges(l.opts.Accounts.ListChanges(l.sourceRevision), message)
	}

	revision, err := computeDigest(&clouddriverv1.WatchAccountsResponse{Revision: l.digest.String(),
		Complete: l.isComplete, Capture: capture})
	if err != nil {
		return nil, err
	}
	if l.request.GetUnchanged() && revision.String() == l.sentRevision {
		return &clouddriverv1.WatchAccountsResponse{Unchanged: true}, nil
	}
	l.sentRevision = revision.String()

	// A plugin keeps the accounts that an incomplete list omits, so a delta needs two complete lists.
	usesDeltas := l.request.GetCompact() && l.isComplete
	if !usesDeltas || !wasComplete {
		if message, err = l.buildFullMessage(); err != nil {
			return nil, err
		}
	}
	if usesDeltas {
		for _, a := range message.GetAccounts() {
			l.entries[a.GetName()].message = nil
		}
	}

	message.Revision = l.sentRevision
	message.Complete = l.isComplete
	message.Capture = capture
	return message, nil
}

// applyChanges updates the entries, and adds the differences to delta. If an account cannot be encoded, it is omitted
// and the list is marked incomplete, so that the plugin keeps its definition.
func (l *accountList) applyChanges(changes call.AccountChanges, delta *clouddriverv1.WatchAccountsResponse) {
	l.sourceRevision = changes.Revision
	l.isComplete = changes.IsComplete && !l.isUnverified

	isListed := make(map[string]bool, len(changes.Accounts))
	for _, a := range changes.Accounts {
		name := a.Declaration.GetName()
		isListed[name] = true
		if err := l.putAccount(a, delta); err != nil {
			l.opts.Log.Error("failed to send an account to Clouddriver", "account", name, "error", err)
			l.deleteEntry(name)
			l.isComplete = false
			l.sourceRevision = 0 // The next update must retry the account.
		}
	}

	candidates := slices.Values(changes.Removed)
	if changes.IsFull {
		candidates = maps.Keys(l.entries)
	}
	for name := range candidates {
		if !isListed[name] && l.entries[name] != nil {
			l.deleteEntry(name)
			delta.RemovedAccounts = append(delta.RemovedAccounts, name)
		}
	}
	slices.Sort(delta.RemovedAccounts)
}

// putAccount stores an account and adds it to delta, unless the plugin already has the same definition.
func (l *accountList) putAccount(a call.Account, delta *clouddriverv1.WatchAccountsResponse) error {
	name := a.Declaration.GetName()
	isTentative := l.opts.BuiltIn == nil ||
		l.opts.BuiltIn.IsTentative(store.ReservationKey{Name: name, IsGroup: a.IsGroup})
	previous := l.entries[name]
	if previous != nil && previous.isCurrent(a, isTentative) {
		previous.source = a // Release the messages that the registry has replaced.
		return nil
	}

	entry, err := l.newEntry(a, isTentative)
	if err != nil {
		return err
	}
	if previous != nil && previous.digest == entry.digest {
		previous.source = a
		return nil
	}

	if id := entry.kindSetID; id != "" {
		if l.kindSets[id] == nil {
			l.kindSets[id] = &sharedKindSet{message: l.lastKinds.message}
			delta.CustomKindSets[id] = l.lastKinds.message
		}
		l.kindSets[id].references++
	}
	l.deleteEntry(name)
	l.entries[name] = entry
	l.digest.toggle(entry.digest)
	delta.Accounts = append(delta.Accounts, entry.message)
	return nil
}

// newEntry encodes an account. If the entry refers to a set of custom kinds, l.lastKinds is that set afterward.
func (l *accountList) newEntry(a call.Account, isTentative bool) (*accountEntry, error) {
	entry := &accountEntry{source: a, isTentative: isTentative}
	if undeclared := undeclaredResources(a); l.request.GetCompact() && len(undeclared) > 0 {
		if err := l.lastKinds.update(undeclared); err != nil {
			return nil, err
		}
		entry.kindSetID = l.lastKinds.id
	}
	return entry, entry.encode(l.opts.Polling != nil, l.request.GetCompact())
}

func (l *accountList) deleteEntry(name string) {
	entry := l.entries[name]
	if entry == nil {
		return
	}
	delete(l.entries, name)
	l.digest.toggle(entry.digest)

	if kinds := l.kindSets[entry.kindSetID]; kinds != nil {
		kinds.references--
		if kinds.references == 0 {
			delete(l.kindSets, entry.kindSetID)
		}
	}
}

// buildFullMessage returns all accounts, sorted by name, with their sets of custom kinds.
func (l *accountList) buildFullMessage() (*clouddriverv1.WatchAccountsResponse, error) {
	message := &clouddriverv1.WatchAccountsResponse{CustomKindSets: map[string]*clouddriverv1.CustomKindSet{}}
	for _, name := range slices.Sorted(maps.Keys(l.entries)) {
		entry := l.entries[name]
		if entry.message == nil {
			if err := entry.encode(l.opts.Polling != nil, l.request.GetCompact()); err != nil {
				return nil, err
			}
		}
		message.Accounts = append(message.Accounts, entry.message)
	}
	for id, kinds := range l.kindSets {
		message.CustomKindSets[id] = kinds.message
	}
	return message, nil
}
