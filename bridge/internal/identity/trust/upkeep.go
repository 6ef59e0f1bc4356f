package trust

import (
	"context"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/store"
)

const (
	keysInterval   = 10 * time.Second
	forgetInterval = time.Hour
	// forgetBatch is how many rows go at once, so that no statement takes long.
	forgetBatch = 1000
	// endedTokens is how long tokens are listed after their end.
	endedTokens = 30 * 24 * time.Hour
)

// tellKeys tells other bridges which keys this one has, and learns which they have.
func (t *Manager) tellKeys(ctx context.Context) error {
	if err := t.store.SetKeyIDs(ctx, t.cfg.Name, strings.Join(t.key.IDs(), ",")); err != nil {
		return err
	}
	holders, err := t.store.KeyIDs(ctx)
	if err == nil {
		t.key.Share(holders)
	}
	return err
}

// Run keeps the bridges' keys known to each other, and forgets old entries of the audit trail and ended tokens,
// until ctx ends.
func (t *Manager) Run(ctx context.Context) error {
	keys := time.NewTicker(keysInterval)
	defer keys.Stop()
	forget := time.NewTicker(forgetInterval)
	defer forget.Stop()
	for {
		if err := t.tellKeys(ctx); err != nil && ctx.Err() == nil {
			t.log.Debug("failed to exchange encryption key IDs with other bridges", "error", err)
		}
		t.checkKeyFile(ctx)
		if err := t.readAuthority(ctx); err != nil && !store.IsUnavailable(err) && ctx.Err() == nil {
			t.log.Warn("failed to reload the CA; keeping the current CA", "error", err)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-keys.C:
		case <-forget.C:
			t.forget(ctx, "audit entries", t.cfg.Admin.AuditRetention, t.store.PruneAuditEntries)
			t.forget(ctx, "tokens", endedTokens, t.store.PruneTokens)
		}
	}
}

// forget deletes what is older than age, batch by batch.
func (t *Manager) forget(ctx context.Context, what string, age time.Duration,
	batch func(ctx context.Context, age int64, limit int) (int64, error)) {
	for ctx.Err() == nil {
		n, err := batch(ctx, age.Milliseconds(), forgetBatch)
		if err != nil && ctx.Err() == nil {
			t.log.Debug("failed to delete expired rows", "kind", what, "error", err)
		}
		if err != nil || n < forgetBatch {
			return
		}
	}
}
