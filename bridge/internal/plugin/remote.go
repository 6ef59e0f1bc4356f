package plugin

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/identity"
)

const (
	// recheckEvery is how often it is asked whether who calls still may.
	recheckInterval = time.Second
	// expirySoon is how long before its end a certificate is spoken of.
	expiryWarningPeriod = 30 * 24 * time.Hour
	// expiryHeard is how long a certificate counts that nobody shows any more.
	expiryRecordTTL = 10 * time.Minute
)

// expiry is the end of a certificate that a plugin has shown.
type certificateExpiry struct {
	name                string
	expiresAt, lastSeen time.Time
}

// watched is the context of a call, which ends when the caller's identity does. A certificate that expires ends no
// operation, only the stream of accounts, so that the plugin comes back with its present one.
func withIdentityCheck(ctx context.Context, caller identity.Identity, isAccountStream bool) (context.Context, func()) {
	if caller.Ended == nil && caller.Recheck == nil && (!isAccountStream || caller.Until.IsZero()) {
		return ctx, func() {}
	}
	ctx, cancel := context.WithCancelCause(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		tick := time.NewTicker(recheckInterval)
		defer tick.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-caller.Ended:
				cancel(fmt.Errorf("%s was revoked", caller.Name))
				return
			case now := <-tick.C:
				if isAccountStream && !caller.Until.IsZero() && now.After(caller.Until) {
					cancel(fmt.Errorf("%s has expired", caller.Name))
				}
				if caller.Recheck == nil {
					continue
				}
				if err := caller.Recheck(); err != nil {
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

// noteExpiry keeps the certificate that ends first, of those that are in use.
func (c *Callers) recordExpiry(caller identity.Identity) {
	if caller.Until.IsZero() {
		return
	}
	now := time.Now()
	if first := c.earliestExpiry.Load(); first == nil || now.Sub(first.lastSeen) > expiryRecordTTL ||
		!caller.Until.After(first.expiresAt) {
		c.earliestExpiry.Store(&certificateExpiry{name: caller.Name, expiresAt: caller.Until, lastSeen: now})
	}
}

// CertificateEnd is when the first of the certificates ends that remote plugins show; zero: none shows one.
func (c *Callers) CertificateExpiry() time.Time {
	if e := c.earliestExpiry.Load(); e != nil && time.Since(e.lastSeen) <= expiryRecordTTL {
		return e.expiresAt
	}
	return time.Time{}
}

// Problem says that a remote plugin's certificate ends soon; "": none does.
func (c *Callers) ExpiryWarning() string {
	e := c.earliestExpiry.Load()
	if expiresAt := c.CertificateExpiry(); expiresAt.IsZero() || time.Until(expiresAt) >= expiryWarningPeriod {
		return ""
	}
	return fmt.Sprintf("the plugin's %s expires at %s; run \"fairlead plugin certificate\" to issue a new one",
		e.name, e.expiresAt.UTC().Format(time.RFC3339))
}
