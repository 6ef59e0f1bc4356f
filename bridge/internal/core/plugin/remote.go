package plugin

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
)

const (
	// identityCheckInterval is how often the identity of a caller is revalidated.
	identityCheckInterval = time.Second
	// expiryWarningPeriod is how long before a certificate's expiry the bridge starts to warn.
	expiryWarningPeriod = 30 * 24 * time.Hour
	// expiryRecordTTL is how long the bridge tracks the expiry of a client certificate after a plugin last presented
	// it.
	expiryRecordTTL = 10 * time.Minute
)

// certificateExpiry records when a certificate that a plugin has presented expires.
type certificateExpiry struct {
	name                string
	expiresAt, lastSeen time.Time
}

// withIdentityCheck returns a context that is canceled when the caller's identity is revoked or otherwise becomes
// invalid. If the caller's certificate only expires, the context is canceled only for the WatchAccounts stream, so that
// the plugin reconnects with its current certificate. Running operations continue in that case.
func withIdentityCheck(ctx context.Context, caller identity.Identity, isAccountStream bool) (context.Context, func()) {
	if caller.Invalidated == nil && caller.Revalidate == nil && (!isAccountStream || caller.ExpiresAt.IsZero()) {
		return ctx, func() {}
	}
	ctx, cancel := context.WithCancelCause(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		tick := time.NewTicker(identityCheckInterval)
		defer tick.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-caller.Invalidated:
				cancel(fmt.Errorf("%s was revoked", caller.Name))
				return
			case now := <-tick.C:
				if isAccountStream && !caller.ExpiresAt.IsZero() && now.After(caller.ExpiresAt) {
					cancel(fmt.Errorf("%s has expired", caller.Name))
				}
				if caller.Revalidate == nil {
					continue
				}
				if err := caller.Revalidate(); err != nil {
					cancel(err)
				}
			}
		}
	}()
	return ctx, func() {
		cancel(errors.New("the request has finished"))
		<-done
	}
}

// recordExpiry tracks the earliest expiry among the certificates in use.
func (c *CallTracker) recordExpiry(caller identity.Identity) {
	if caller.ExpiresAt.IsZero() {
		return
	}
	now := time.Now()
	if first := c.earliestExpiry.Load(); first == nil || now.Sub(first.lastSeen) > expiryRecordTTL ||
		!caller.ExpiresAt.After(first.expiresAt) {
		c.earliestExpiry.Store(&certificateExpiry{name: caller.Name, expiresAt: caller.ExpiresAt, lastSeen: now})
	}
}

// CertificateExpiry returns the earliest expiry among the certificates that remote plugins present, or the zero time if
// there are none.
func (c *CallTracker) CertificateExpiry() time.Time {
	if e := c.earliestExpiry.Load(); e != nil && time.Since(e.lastSeen) <= expiryRecordTTL {
		return e.expiresAt
	}
	return time.Time{}
}

// ExpiryWarning returns a warning if a remote plugin's certificate expires soon, and "" otherwise.
func (c *CallTracker) ExpiryWarning() string {
	e := c.earliestExpiry.Load()
	if expiresAt := c.CertificateExpiry(); expiresAt.IsZero() || time.Until(expiresAt) >= expiryWarningPeriod {
		return ""
	}
	return fmt.Sprintf("the plugin's %s expires at %s",
		strings.TrimPrefix(e.name, "plugin "), e.expiresAt.UTC().Format(time.RFC3339))
}
