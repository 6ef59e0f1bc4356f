package trust

import (
	"context"
	"crypto/tls"
	"fmt"
	"sync"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
)

// RotateAuthority performs one step of a CA rotation. With an empty step, it only returns the current state. Other
// bridges load the change in Run.
func (t *Manager) RotateAuthority(ctx context.Context, step identity.RotationStep,
	overrides Overrides) (*identity.Authority, error) {
	if !t.HasAuthority() {
		return nil, fmt.Errorf("%w: the bridge is still starting", identity.ErrUnavailable)
	}
	if step == "" {
		// Reload first, because another bridge may have just performed a rotation step.
		if err := t.reloadAuthority(ctx); err != nil {
			return nil, fmt.Errorf("%w: %w", identity.ErrUnavailable, err)
		}
		return t.authority.Load(), nil
	}
	next, err := identity.RotateAuthority(ctx, t.store, t.keyring, step, time.Now(), func(a *identity.Authority) error {
		if step == identity.StepPrepare {
			return nil
		}
		clients, err := t.Clients(ctx, a, step)
		if err != nil {
			return err
		}
		return checkClients(clients, step, t.newStepTarget(a, step).pin, overrides)
	})
	if err != nil {
		return nil, err
	}
	t.log.Info("CA rotation step completed", "step", string(step), "pin", next.Pin(), "next", next.NextPin(),
		"former", next.PreviousPins())
	t.updateAuthority(next)
	return next, nil
}

// updateAuthority switches new connections to authority, unless it equals the current CA.
func (t *Manager) updateAuthority(authority *identity.Authority) {
	if current := t.authority.Load(); current == nil || !current.Equal(authority) {
		t.SetAuthority(authority)
	}
}

// reloadAuthority loads changes that another bridge has made to the CA.
func (t *Manager) reloadAuthority(ctx context.Context) error {
	if t.authority.Load() == nil {
		return nil // Startup has not loaded the CA yet.
	}
	authority, err := identity.ReadAuthority(ctx, t.store, t.keyring)
	if authority != nil {
		t.updateAuthority(authority)
	}
	return err
}

// PeerServerTLS returns the TLS configuration of the listener for other bridges. The configuration follows CA
// rotations.
func (t *Manager) PeerServerTLS() *tls.Config {
	var mu sync.Mutex
	var cachedAuthority *identity.Authority
	var config *tls.Config
	currentConfig := func() *tls.Config {
		mu.Lock()
		defer mu.Unlock()
		if authority := t.authority.Load(); authority != cachedAuthority {
			cachedAuthority, config = authority, authority.PeerServerConfig(t.cfg.Name)
		}
		return config
	}
	base := currentConfig().Clone()
	base.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) { return currentConfig(), nil }
	return base
}

// PeerClientTLS returns the TLS configuration for dialing the named bridge. The CA must be loaded.
func (t *Manager) PeerClientTLS(name string) *tls.Config {
	return t.authority.Load().PeerClientConfig(t.cfg.Name, name)
}

// HasAuthority reports whether the CA has been loaded.
func (t *Manager) HasAuthority() bool { return t.authority.Load() != nil }

// CanRollBackCA reports whether a new CA has been activated, and the previous CA can still be activated again.
func (t *Manager) CanRollBackCA() bool {
	authority := t.authority.Load()
	return authority != nil && authority.RollbackPin() != ""
}
