package accounts

import (
	"context"
	"errors"
	"fmt"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/accessreport"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// factsUpdate returns the facts that replace stored, which can be nil and must not be modified. It can be called
// more than once.
type factsUpdate func(stored *linkv1.Facts) *linkv1.Facts

// SetFacts stores the cluster information that an agent reports for an accepted account. It ignores unknown accounts.
func (r *Registry) SetFacts(ctx context.Context, facts *linkv1.Facts) error {
	return r.updateFacts(ctx, facts.GetAccount(), func(stored *linkv1.Facts) *linkv1.Facts {
		return mergeFacts(stored, facts)
	})
}

// SetPendingKinds stores the kinds that are not live yet. It calls latest for each attempt, so that no write is
// outdated, and stores nothing if latest returns nil.
func (r *Registry) SetPendingKinds(ctx context.Context, name string, latest func() *linkv1.PendingKinds) error {
	_, err := r.editFacts(ctx, name, func(facts *linkv1.Facts) {
		if kinds := latest(); kinds != nil {
			facts.PendingKinds = kinds
		}
	})
	return err
}

// mergeFacts returns an agent's report with the stored values that the agent does not know.
func mergeFacts(stored, reported *linkv1.Facts) *linkv1.Facts {
	merged := proto.CloneOf(reported)
	merged.Access = accessreport.Merge(stored.GetAccess(), reported.GetAccess())
	merged.ShortSessions = stored.GetShortSessions()
	merged.BlockedChange = stored.GetBlockedChange()
	merged.PendingKinds = nil
	if stored.GetCacheFields() == reported.GetCacheFields() { // Otherwise, every row must be replaced.
		merged.PendingKinds = stored.GetPendingKinds()
	}
	if isExplainedByOutage(merged.GetBlockedChange(), merged) {
		merged.BlockedChange = nil
	}
	if reported.GetProblem() == "" {
		return merged
	}

	// An agent reports a problem without waiting for its lists. Every cluster has namespaces.
	isUnread := len(reported.GetNamespaces()) == 0
	if isUnread {
		merged.Namespaces = stored.GetNamespaces()
	}
	if isUnread && reported.GetServerVersion() == "" {
		merged.ServerVersion = stored.GetServerVersion()
	}
	if isUnread || len(reported.GetCustomResources()) == 0 {
		merged.CustomResources = stored.GetCustomResources()
	}
	return merged
}

// updateFacts applies update to an account's latest facts, so that no bridge overwrites what another has recorded. It
// sends no query if nothing changes.
func (r *Registry) updateFacts(ctx context.Context, name string, update factsUpdate) (err error) {
	for range maxDeclareAttempts {
		err = r.writeWithRepair(ctx, name, func() error { return r.storeFacts(ctx, name, update) })
		if !errors.Is(err, store.ErrAccountChanged) {
			break
		}
	}
	return err
}

func (r *Registry) storeFacts(ctx context.Context, name string, update factsUpdate) error {
	revision := r.minRevision(name)
	r.mu.Lock()
	existing := r.accounts[name]
	r.mu.Unlock()
	if existing == nil {
		return nil
	}
	facts := update(existing.Facts)
	if proto.Equal(existing.Facts, facts) {
		return nil
	}

	text, err := protojson.Marshal(facts)
	if err != nil {
		return fmt.Errorf("cluster information of account %q: %w", name, err)
	}
	row, err := r.opts.Store.PutClusterInfo(ctx, name, string(text), revision)
	if err != nil || row.Revision == 0 {
		return err
	}
	if err := r.checkNotRestored(row, revision); err != nil {
		return err
	}

	isStored := row.ClusterInfoJSON == string(text)
	next, err := decodeRow(row)
	if err != nil { // The next attempt replaces facts that cannot be decoded.
		row.ClusterInfoJSON = ""
		next, err = decodeRow(row)
	}
	if err != nil {
		return fmt.Errorf("cannot decode account %q: %w", name, err)
	}
	if isStored { // JSON drops a newer agent's unknown fields, and its next report would count as a change.
		next.Facts = proto.CloneOf(facts)
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	if current := r.accounts[name]; current != nil {
		next.lastWriteSeq = current.lastWriteSeq
		r.putWrittenEntry(name, existing, next)
	}
	if !isStored {
		return store.ErrAccountChanged
	}
	return nil
}
