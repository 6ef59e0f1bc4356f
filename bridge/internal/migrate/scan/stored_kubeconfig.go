package scan

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/dynamic"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

// ErrKubeconfigNotReplaced means that an account's stored kubeconfig cannot be replaced in its current state. The
// wrapping error gives the reason.
var ErrKubeconfigNotReplaced = errors.New("nothing was replaced")

// ReplaceWithReference replaces the kubeconfig in Clouddriver's storage by a reference to the encrypted kubeconfig of
// the dynamic account. If scrubHistory is true, it also irreversibly replaces the kubeconfig in Clouddriver's earlier
// revisions. Only agents can serve the account afterward, so it must be active or orphaned.
func (s *Scanner) ReplaceWithReference(ctx context.Context, actorName, name string, scrubHistory bool) error {
	row, exists := s.opts.DynamicAccounts.Get(name)
	if state := dynamic.State(row.State); exists && StoredSource.IsSourceOf(row.ImportedFrom) &&
		state != dynamic.Active && state != dynamic.Orphaned {
		return fmt.Errorf("account %q is %s, so Clouddriver still needs its kubeconfig; retry when the account is %s: %w", name, state, dynamic.Active, ErrKubeconfigNotReplaced)
	}
	reference := store.KubeconfigPlaceholder(name)
	var scrubbed *string
	if scrubHistory {
		scrubbed = &reference
	}
	return s.updateStoredKubeconfig(ctx, actorName, name, scrubbed, func(string) (string, error) {
		return reference, nil
	})
}

// RestoreKubeconfig replaces the reference in Clouddriver's storage by the kubeconfig that agents use, which contains
// only the selected context.
func (s *Scanner) RestoreKubeconfig(ctx context.Context, actorName, name string) error {
	return s.updateStoredKubeconfig(ctx, actorName, name, nil, func(current string) (string, error) {
		if current != store.KubeconfigPlaceholder(name) {
			return current, nil
		}
		return s.opts.DynamicAccounts.Kubeconfig(ctx, name)
	})
}

// RestoreIfReferenced calls RestoreKubeconfig if the stored kubeconfig is a reference, and does nothing otherwise.
func (s *Scanner) RestoreIfReferenced(ctx context.Context, actorName, name string) error {
	referenced, err := s.HasKubeconfigReference(ctx, name)
	if err != nil || !referenced {
		return err
	}
	return s.RestoreKubeconfig(ctx, actorName, name)
}

// HasKubeconfigReference reports whether the kubeconfig in Clouddriver's storage is a reference to the dynamic
// account's kubeconfig.
func (s *Scanner) HasKubeconfigReference(ctx context.Context, name string) (bool, error) {
	row, exists := s.opts.DynamicAccounts.Get(name)
	if !exists || !StoredSource.IsSourceOf(row.ImportedFrom) {
		return false, nil
	}
	stored, found, err := s.opts.Store.ClouddriverAccount(ctx, name)
	if err != nil || !found {
		return false, err
	}
	var body struct{ KubeconfigContents string }
	return json.Unmarshal(stored.Body, &body) == nil && body.KubeconfigContents == store.KubeconfigPlaceholder(name),
		nil
}

// updateStoredKubeconfig replaces the kubeconfig in Clouddriver's storage by the result of update.
func (s *Scanner) updateStoredKubeconfig(ctx context.Context, actorName, name string, scrubbed *string,
	update func(current string) (string, error)) error {
	row, exists := s.opts.DynamicAccounts.Get(name)
	switch {
	case !exists:
		return fmt.Errorf("account %q: %w", name, dynamic.ErrNotFound)
	case !StoredSource.IsSourceOf(row.ImportedFrom) || isDeleting(row):
		return fmt.Errorf("account %q was not imported from Clouddriver's account storage (accounts.dynamic.scan.stored): %w", name, ErrKubeconfigNotReplaced)
	}
	stored, found, err := s.opts.Store.ClouddriverAccount(ctx, name)
	switch {
	case err != nil:
		return err
	case !found || !isOriginUnchanged(row.ImportedFrom, storedOrigin(stored.ModifiedAt)):
		return fmt.Errorf("account %q was just changed or deleted in Clouddriver; retry after the next scan: %w", name, ErrKubeconfigNotReplaced)
	}
	var body map[string]json.RawMessage
	var current string
	if json.Unmarshal(stored.Body, &body) != nil || json.Unmarshal(body["kubeconfigContents"], &current) != nil ||
		externalCredentialsKey(stored.Body) != "" {
		return fmt.Errorf("account %q has no inline kubeconfig in Clouddriver's storage: %w", name, ErrKubeconfigNotReplaced)
	}
	next, err := update(current)
	if err != nil || next == current && scrubbed == nil {
		return err
	}
	if body["kubeconfigContents"], err = json.Marshal(next); err != nil {
		return err
	}
	content, err := json.Marshal(body)
	if err != nil {
		return err
	}
	done, err := s.opts.Store.ReplaceClouddriverAccount(ctx, stored, content, actorName, scrubbed)
	if err != nil {
		return err
	}
	if !done {
		return fmt.Errorf("account %q was just changed in Clouddriver; retry the command: %w", name, ErrKubeconfigNotReplaced)
	}
	// The write changed the account's modification time in Clouddriver. Import the account now to record the new time,
	// instead of waiting for the next scan.
	_, err = s.importAccount(ctx, StoredSource, name, row.Source)
	return err
}
