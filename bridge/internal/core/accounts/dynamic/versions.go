package dynamic

import (
	"context"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

// versionTracker follows the stored versions of all accounts through the change log. Only Run's goroutine uses it.
type versionTracker struct {
	store     *store.Store
	cursor    store.ChangeCursor
	byAccount map[string]uint64
	// generation increases whenever a version or an assignment result may have changed.
	generation uint64
}

func newVersionTracker(s *store.Store) *versionTracker {
	cursor := store.ChangeCursor{Kind: store.DynamicChanges, Digest: s.DynamicAccountsDigest}
	return &versionTracker{store: s, cursor: cursor}
}

func (t *versionTracker) poll(ctx context.Context) error {
	return t.store.ApplyChanges(ctx, &t.cursor, func(changes store.Changes) error {
		if changes.All {
			return t.reloadAll(ctx)
		}
		return t.reload(ctx, changes.Keys)
	})
}

func (t *versionTracker) reloadAll(ctx context.Context) error {
	versions, _, err := t.store.DynamicAccountVersions(ctx)
	if err != nil {
		return err
	}
	t.byAccount = versions
	t.generation++
	return nil
}

func (t *versionTracker) reload(ctx context.Context, names []string) error {
	if len(names) == 0 {
		return nil
	}
	rows, err := t.store.DynamicAccounts(ctx, names)
	if err != nil {
		return err
	}

	for _, name := range names {
		delete(t.byAccount, name)
	}
	for _, row := range rows {
		t.byAccount[row.Name] = row.Version
	}
	t.generation++
	return nil
}
