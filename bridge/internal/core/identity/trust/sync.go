package trust

import (
	"context"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/backoff"
)

const (
	keySyncInterval = 10 * time.Second
	pruneInterval   = time.Hour
	// pruneBatchSize limits the rows that one statement deletes, to keep statements short.
	pruneBatchSize = 1000
	// inactiveTokenRetention is how long expired and revoked tokens are still listed.
	inactiveTokenRetention = 30 * 24 * time.Hour
)

// exchangeKeyIDs publishes this bridge's key IDs, and selects the newest key that all bridges have.
func (t *Manager) exchangeKeyIDs(ctx context.Context) error {
	if err := t.store.SetEncryptionKeyIDs(ctx, t.cfg.Name, strings.Join(t.keyring.KeyIDs(), ",")); err != nil {
		return err
	}
	keyIDsByBridge, err := t.store.EncryptionKeyIDs(ctx)
	if err == nil {
		t.keyring.SelectNewestCommonKey(keyIDsByBridge)
	}
	return err
}

// RotateKey re-encrypts all stored secrets with the newest key.
func (t *Manager) RotateKey(ctx context.Context) (id string, reencrypted int, err error) {
	if id, reencrypted, err = identity.RotateKey(ctx, t.store, t.keyring); err != nil {
		return id, reencrypted, err
	}
	keyIDsByBridge, err := t.store.EncryptionKeyIDs(ctx)
	if err != nil || len(keyIDsByBridge) <= 1 || len(t.keyring.KeyIDs()) == 1 {
		return id, reencrypted, err
	}
	// Other bridges encrypt with the previous key until their next exchangeKeyIDs. Wait for that, and then re-encrypt
	// what they have written in the meantime, so that the previous key can be dropped as soon as RotateKey succeeds.
	if err := backoff.Sleep(ctx, keySyncInterval+keySyncInterval/5); err != nil {
		return id, reencrypted, err
	}
	id, late, err := identity.RotateKey(ctx, t.store, t.keyring)
	return id, reencrypted + late, err
}

// Run keeps the encryption keys and the CA in sync with other bridges, and prunes old audit log entries and tokens,
// until ctx is canceled.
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
			t.prune(ctx, "tokens", inactiveTokenRetention, t.store.PruneTokens)
		}
	}
}

// prune deletes the rows that are older than age, in batches.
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
