package trust

import (
	"context"
	"crypto/tls"
	"fmt"
	"sync"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/identity"
)

// ReplaceAuthority does a step of the succession of certificate authorities; "": it tells how it is. Other bridges read
// it in Run.
func (t *Manager) ReplaceAuthority(ctx context.Context, step identity.Step) (*identity.Authority, error) {
	present := t.authority.Load()
	if present == nil {
		return nil, fmt.Errorf("%w: the bridge is still starting", identity.ErrUnavailable)
	}
	if step == "" {
		if err := t.readAuthority(ctx); err != nil { // another bridge may have done a step a moment ago
			return nil, fmt.Errorf("%w: %w", identity.ErrUnavailable, err)
		}
		return t.authority.Load(), nil
	}
	if step == identity.StepFinish {
		if err := t.pluginsBefore(ctx, present.Since()); err != nil {
			return nil, err
		}
	}
	next, err := identity.Succeed(ctx, t.store, t.key, step, time.Now())
	if err != nil {
		return nil, err
	}
	t.log.Info("CA rotation step completed", "step", string(step), "pin", next.Pin(), "next", next.NextPin(),
		"former", next.FormerPins())
	t.follow(next)
	return next, nil
}

// pluginsBefore refuses while a plugin may have a certificate of the former authority: it is good for a year, and
// nothing renews it.
func (t *Manager) pluginsBefore(ctx context.Context, replaced time.Time) error {
	tokens, err := t.store.Tokens(ctx)
	if err != nil {
		return err
	}
	for _, t := range tokens {
		ended := t.RevokedAt != 0 || t.ExpiresAt != 0 && t.RemainingMillis <= 0
		if identity.IsPlugins(t.Role) && !ended && time.UnixMilli(t.CreatedAt).Before(replaced) {
			return fmt.Errorf("%w: plugin certificate %s (%s) was issued by the previous CA; "+
				`create a new certificate with "fairlead plugin certificate", then run "fairlead token revoke %s"`,
				identity.ErrSuccession, t.ID, t.Description, t.ID)
		}
	}
	return nil
}

// follow has connections that come from now on see another authority, if it is one.
func (t *Manager) follow(authority *identity.Authority) {
	if present := t.authority.Load(); present == nil || !present.Equal(authority) {
		t.SetAuthority(authority)
	}
}

// readAuthority learns what another bridge has done.
func (t *Manager) readAuthority(ctx context.Context) error {
	if t.authority.Load() == nil {
		return nil // The bridge loads the CA at startup.
	}
	authority, err := identity.ReadAuthority(ctx, t.store, t.key)
	if authority != nil {
		t.follow(authority)
	}
	return err
}

// PeerServerTLS is the TLS of the endpoint for other bridges, which is another one when the authority is.
func (t *Manager) PeerServerTLS() *tls.Config {
	var mu sync.Mutex
	var of *identity.Authority
	var config *tls.Config
	made := func() *tls.Config {
		mu.Lock()
		defer mu.Unlock()
		if now := t.authority.Load(); now != of {
			of, config = now, now.PeerServerConfig(t.cfg.Name)
		}
		return config
	}
	first := made().Clone()
	first.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) { return made(), nil }
	return first
}

// PeerClientTLS returns the TLS configuration for dialing the named bridge. The CA must be loaded.
func (t *Manager) PeerClientTLS(name string) *tls.Config {
	return t.authority.Load().PeerClientConfig(t.cfg.Name, name)
}

// HasAuthority reports whether the CA has been loaded.
func (t *Manager) HasAuthority() bool { return t.authority.Load() != nil }
