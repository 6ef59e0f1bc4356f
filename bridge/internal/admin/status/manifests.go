package status

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/backoff"
)

const (
	// maxUnreadableManifests limits the manifests that are remembered.
	maxUnreadableManifests = 100
	// After a scan, the checker waits for minScanDelay plus scanDelayFactor times the usual duration of a scan.
	minScanDelay, scanDelayFactor = 20 * time.Second, 100
	scanTimeout                   = 5 * time.Minute
)

// ManifestChecker finds the stored manifests of groups that cannot be decrypted.
type ManifestChecker struct {
	Store   *store.Store
	Keyring *identity.Keyring

	// unreadable is nil before the first complete scan.
	unreadable atomic.Pointer[[]store.GroupObject]
}

// Unreadable returns the last result. Its objects have no manifests.
func (c *ManifestChecker) Unreadable() []store.GroupObject {
	if list := c.unreadable.Load(); list != nil {
		return *list
	}
	return nil
}

// Scan reads every manifest.
func (c *ManifestChecker) Scan(ctx context.Context) error {
	var list []store.GroupObject
	err := c.Store.EachGroupObject(ctx, func(o store.GroupObject) error {
		if len(list) < maxUnreadableManifests && c.isUnreadable(o) {
			list = append(list, store.GroupObject{Group: o.Group, Object: o.Object})
		}
		return nil
	})
	if err == nil {
		c.unreadable.Store(&list)
	}
	return err
}

// Run scans until ctx ends. It uses about 1% of one connection, however many manifests there are.
func (c *ManifestChecker) Run(ctx context.Context) error {
	repeatScan(ctx, c.Scan)
	return nil
}

// repeatScan bases its delay on the shorter of the last two scans, so that one stall does not stop it for hours.
func repeatScan(ctx context.Context, scan func(context.Context) error) {
	var previous time.Duration
	for ctx.Err() == nil {
		start := time.Now()
		scanCtx, cancel := context.WithTimeout(ctx, scanTimeout)
		err := scan(scanCtx)
		cancel()

		elapsed := time.Since(start)
		delay := elapsed
		if err == nil { // The checks of the database report the cause of a failure.
			delay = scanDelayFactor * min(elapsed, previous)
			previous = elapsed
		}
		_ = backoff.Sleep(ctx, minScanDelay+delay) // It fails only when ctx ends.
	}
}

func (c *ManifestChecker) isUnreadable(o store.GroupObject) bool {
	_, err := c.Keyring.Decrypt(o.SecretName(), o.EncryptedManifest)
	return err != nil
}
