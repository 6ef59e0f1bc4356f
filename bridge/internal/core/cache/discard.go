package cache

import (
	"context"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Discard replaces the Writer in polling mode. It is an empty cache that drops all changes. It never touches
// Clouddriver's tables, which may exist and then hold the results of Clouddriver's own polls.
type Discard struct {
	Store *store.Store
}

// Submit drops the changes, and calls done before it returns.
func (Discard) Submit(_ context.Context, _ Write, done func(Result)) error {
	done(Result{})
	return nil
}

// Digest returns the digest of an empty row group.
func (Discard) Digest(context.Context, string, *linkv1.Group, VerifyMode) (count, xor uint64, err error) {
	return 0, 0, nil
}

// Digests returns no digests.
func (Discard) Digests(context.Context, []string, cats.Type) (map[string]store.Digest, error) {
	return map[string]store.Digest{}, nil
}

// GroupDigests returns no digests.
func (Discard) GroupDigests(context.Context, map[string][]*linkv1.Group, []cats.Type) (
	digests map[string][]*linkv1.Digest, withoutLinkTable []cats.Type, err error) {
	return nil, nil, nil
}

// CreateLinkTable creates nothing.
func (Discard) CreateLinkTable(context.Context, cats.Type) error { return nil }

// PopulatedGroups returns no row groups.
func (Discard) PopulatedGroups(context.Context) (map[cats.Group]bool, error) {
	return map[cats.Group]bool{}, nil
}

// TakeRelocatedTypes returns no types.
func (Discard) TakeRelocatedTypes() map[cats.Type]bool { return nil }

// FindEditedGroups finds nothing.
func (Discard) FindEditedGroups(context.Context, string) ([]*linkv1.Group, error) { return nil, nil }

// Entries returns no entries.
func (Discard) Entries(context.Context, string, *linkv1.Group) ([]*linkv1.Entry, error) {
	return nil, nil
}

// StoredGroups returns no row groups.
func (Discard) StoredGroups(context.Context, string) ([]*linkv1.Group, error) { return nil, nil }

// Sweep deletes nothing.
func (Discard) Sweep(context.Context, store.Fence, *linkv1.Group, []string) (deleted int, err error) {
	return 0, nil
}

// FindOrphanedRows finds nothing.
func (Discard) FindOrphanedRows(context.Context, []string) (map[string][]*linkv1.Group, error) {
	return map[string][]*linkv1.Group{}, nil
}

// DeleteOrphanedRows deletes nothing.
func (Discard) DeleteOrphanedRows(context.Context, store.Fence, *linkv1.Group) (deleted int, err error) {
	return 0, nil
}

// FilterCachedTypes returns no types.
func (Discard) FilterCachedTypes(string, []string) []string { return nil }

// SetCustomResources does nothing.
func (Discard) SetCustomResources(string, []string) {}

// RemoveAccount only moves the account's fence to a new epoch, which detaches the account.
func (d Discard) RemoveAccount(ctx context.Context, account string) (deleted int, err error) {
	_, _, err = d.Store.Attach(ctx, account, "", 0)
	return 0, err
}

// RetainRows only detaches the account.
func (d Discard) RetainRows(ctx context.Context, account string) error {
	_, err := d.RemoveAccount(ctx, account)
	return err
}

// SweepRetainedRows deletes nothing.
func (Discard) SweepRetainedRows(context.Context, store.Fence, RetainedSweep) (RetainedSweep, error) {
	return RetainedSweep{IsComplete: true}, nil
}

// DeleteRetainedRows deletes nothing.
func (Discard) DeleteRetainedRows(context.Context, store.Fence) error { return nil }

// StoredCachingAgents returns no caching agents.
func (Discard) StoredCachingAgents(context.Context) (map[string][]string, error) {
	return map[string][]string{}, nil
}

// DeleteAllRows deletes nothing.
func (Discard) DeleteAllRows(context.Context, store.Fence) error { return nil }

// LinkPolledRows writes nothing.
func (Discard) LinkPolledRows(context.Context, store.Fence) error { return nil }
