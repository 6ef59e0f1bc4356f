package fiat

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/backoff"
)

// This file delegates a sync to a plugin, because only Clouddriver has the certificates for a Fiat with mutual TLS. The
// request passes through the database, because the leader may have no plugin, and because a plugin's calls can reach
// any standalone bridge.

const (
	// Plugins acquire syncs and report their progress every two seconds.
	acquireTimeout, reportTimeout = 6 * time.Second, 30 * time.Second
	resultPollInterval            = 500 * time.Millisecond
	deleteTimeout                 = 5 * time.Second
)

var errNotAcquired = errors.New("no plugin has claimed the sync")

// Delegations stores the syncs that plugins run. It is implemented by store.Store.
type Delegations interface {
	CreateRoleSync(ctx context.Context, id string) error
	FindRoleSync(ctx context.Context, id string) (store.RoleSync, error)
	DeleteRoleSync(ctx context.Context, id string) error
}

// runSync sends one sync to Fiat: through a plugin if only that can reach Fiat, and otherwise directly.
func (s *Syncer) runSync(ctx context.Context) error {
	if s.opts.Delegations == nil {
		return s.requestSync(ctx)
	}
	probeErr := probe(ctx, s.client, s.opts.URL)
	if probeErr == nil {
		return s.requestSync(ctx)
	}
	err := delegateSync(ctx, s.opts.Delegations)
	if !errors.Is(err, errNotAcquired) {
		return err
	}
	if _, isUntrusted := errors.AsType[*tls.CertificateVerificationError](probeErr); isUntrusted {
		return fmt.Errorf("%w, and the bridge cannot call Fiat: %w", err, probeErr)
	}
	return s.requestSync(ctx) // The probe also fails before Fiat's first sync.
}

// delegateSync waits until a plugin has run a sync. It returns errNotAcquired if no plugin has started the sync.
func delegateSync(ctx context.Context, delegations Delegations) error {
	id := rand.Text()
	defer func() {
		ctx, cancel := context.WithTimeout(ctx, deleteTimeout)
		defer cancel()
		_ = delegations.DeleteRoleSync(ctx, id) // The row also expires.
	}()
	waitCtx, cancel := context.WithTimeout(ctx, periodicSyncInterval)
	defer cancel()
	if err := delegations.CreateRoleSync(waitCtx, id); err != nil {
		return errors.Join(errNotAcquired, err)
	}
	for backoff.Sleep(waitCtx, resultPollInterval) == nil {
		switch r, err := delegations.FindRoleSync(waitCtx, id); {
		case err != nil:
			return fmt.Errorf("cannot read the result of Clouddriver's request: %w", err)
		case r.State == store.RoleSyncFinished && r.Problem == "":
			return nil
		case r.State == store.RoleSyncFinished:
			return fmt.Errorf("the request from Clouddriver failed: %s", r.Problem)
		case r.State == store.RoleSyncPending && r.Age > acquireTimeout:
			return errNotAcquired
		case r.Age > reportTimeout:
			return errors.New("the Clouddriver that sent the request has stopped or is disconnected")
		}
	}
	return waitCtx.Err()
}
