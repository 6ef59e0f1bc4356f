package trust

import (
	"context"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/store"
)

const (
	keySyncInterval = 10 * time.Second
	pruneInterval   = time.Hour
	// forgetBatch is how many rows go at once, so that no statement takes long.
	pruneBatchSize = 1000
	// endedTokens is how long tokens are listed after their end.
	endedTokenRetention = 30 * 24 * time.Hour
)

// tellKeys tells other bridges which keys this one has, and learns which they have.
func (t *Manager) exchangeKeyIDs(ctx context.Context) error {
	if err := t.store.SetKeyIDs(ctx, t.cfg.Name, strings.Join(t.key.IDs(), ",")); err != nil {
		return err
	}
	keyIDsByBridge, err := t.store.KeyIDs(ctx)
	if err == nil {
		t.key.SelectSharedKey(keyIDsByBridge)
	}
	return err
}

// Run keeps the bridges' keys known to each other, and forgets old entries of the audit trail and ended tokens,
// until ctx ends.
func (t *Manager) Run(ctx context.Context) error {
	keyTicker := time.NewTicker(keySyncInterval)
	defer keyTicker.Stop()
	pruneTicker := time.NewTicker(pruneInterval)
	defer pruneTicker.Stop()
	for {
		if err := t.exchangeKeyIDs(ctx); err != nil && ctx.Err() == nil {
			t.log.Debug("failed to exchange encryption key IDs with other bridges", "error", err)
		}
		t.checkKeyFile(ctx)
		if err := t.reloadAuthority(ctx); err != nil && !store.IsUnavailable(err) && ctx.Err() == nil {
			t.log.Warn("failed to reload the CA; keeping the current CA", "error", err)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-keyTicker.C:
		case <-pruneTicker.C:
			t.prune(ctx, "audit entries", t.cfg.Admin.AuditRetention, t.store.PruneAuditEntries)
			t.prune(ctx, "tokens", endedTokenRetention, t.store.PruneTokens)
		}
	}
}

// forget deletes what is older than age, batch by batch.
func (t *Manager) prune(ctx context.Context, kind string, age time.Duration,
	deleteBatch func(ctx context.Context, age int64, limit int) (int64, error)) {
	for ctx.Err() == nil {
		n, err := deleteBatch(ctx, age.Milliseconds(), pruneBatchSize)
		if err != nil && ctx.Err() == nil {
			t.log.Debug("failed to delete expired rows", "kind", kind, "error", err)
		}
		if err != nil || n < pruneBatchSize {
			return
		}
	}
}
