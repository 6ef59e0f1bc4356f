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
	recheckEvery = time.Second
	// expirySoon is how long before its end a certificate is spoken of.
	expirySoon = 30 * 24 * time.Hour
	// expiryHeard is how long a certificate counts that nobody shows any more.
	expiryHeard = 10 * time.Minute
)

// expiry is the end of a certificate that a plugin has shown.
type expiry struct {
	name       string
	end, heard time.Time
}

// watched is the context of a call, which ends when the caller's identity does. A certificate that expires ends no
// operation, only the stream of accounts, so that the plugin comes back with its present one.
func watched(ctx context.Context, who identity.Identity, accounts bool) (context.Context, func()) {
	if who.Ended == nil && who.Recheck == nil && (!accounts || who.Until.IsZero()) {
		return ctx, func() {}
	}
	ctx, cancel := context.WithCancelCause(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		tick := time.NewTicker(recheckEvery)
		defer tick.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-who.Ended:
				cancel(fmt.Errorf("%s was revoked", who.Name))
				return
			case now := <-tick.C:
				if accounts && !who.Until.IsZero() && now.After(who.Until) {
					cancel(fmt.Errorf("%s has expired", who.Name))
				}
				if who.Recheck == nil {
					continue
				}
				if err := who.Recheck(); err != nil {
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
func (c *Callers) noteExpiry(who identity.Identity) {
	if who.Until.IsZero() {
		return
	}
	now := time.Now()
	if first := c.first.Load(); first == nil || now.Sub(first.heard) > expiryHeard || !who.Until.After(first.end) {
		c.first.Store(&expiry{name: who.Name, end: who.Until, heard: now})
	}
}

// CertificateEnd is when the first of the certificates ends that remote plugins show; zero: none shows one.
func (c *Callers) CertificateEnd() time.Time {
	if e := c.first.Load(); e != nil && time.Since(e.heard) <= expiryHeard {
		return e.end
	}
	return time.Time{}
}

// Problem says that a remote plugin's certificate ends soon; "": none does.
func (c *Callers) Problem() string {
	e := c.first.Load()
	if end := c.CertificateEnd(); end.IsZero() || time.Until(end) >= expirySoon {
		return ""
	}
	return fmt.Sprintf("the plugin's %s expires at %s; run \"fairlead plugin certificate\" to issue a new one",
		e.name, e.end.UTC().Format(time.RFC3339))
}
