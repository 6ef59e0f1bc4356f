package scan

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/fairlead/fairlead/bridge/internal/accounts/dynamic"
	"github.com/fairlead/fairlead/bridge/internal/store"
)

// ErrSeal says that an account's stored kubeconfig cannot be replaced, as things are. What wraps it says why.
var ErrNotReplaced = errors.New("nothing was replaced")

// Seal replaces the kubeconfig that Clouddriver has stored of an account by a reference to the sealed one of its
// dynamic account. history: in earlier revisions, which Clouddriver keeps, as well; what they had is lost. Only agents
// can serve the account then, so they must have done so already.
func (s *Scanner) ReplaceWithReference(ctx context.Context, actorName, name string, scrubHistory bool) error {
	row, exists := s.opts.Dynamic.Get(name)
	if state := dynamic.State(row.State); exists && Stored.IsSourceOf(row.Origin) && state != dynamic.Active &&
		state != dynamic.Orphaned {
		return fmt.Errorf("account %q is %s, so Clouddriver still needs its kubeconfig; retry when the account is %s: %w", name, state, dynamic.Active, ErrNotReplaced)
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

// Unseal puts the kubeconfig back: what agents have, with the chosen context alone.
func (s *Scanner) RestoreKubeconfig(ctx context.Context, actorName, name string) error {
	return s.updateStoredKubeconfig(ctx, actorName, name, nil, func(current string) (string, error) {
		if current != store.KubeconfigPlaceholder(name) {
			return current, nil
		}
		return s.opts.Dynamic.Kubeconfig(ctx, name)
	})
}

// UnsealIfSealed is Unseal for accounts of which it is not known whether they are sealed.
func (s *Scanner) RestoreIfReferenced(ctx context.Context, actorName, name string) error {
	referenced, err := s.HasReference(ctx, name)
	if err != nil || !referenced {
		return err
	}
	return s.RestoreKubeconfig(ctx, actorName, name)
}

// IsSealed tells whether Clouddriver's stored kubeconfig of an account is a reference to ours.
func (s *Scanner) HasReference(ctx context.Context, name string) (bool, error) {
	row, exists := s.opts.Dynamic.Get(name)
	if !exists || !Stored.IsSourceOf(row.Origin) {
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

// replace gives a stored account another kubeconfig.
func (s *Scanner) updateStoredKubeconfig(ctx context.Context, actorName, name string, scrubbed *string,
	update func(current string) (string, error)) error {
	row, exists := s.opts.Dynamic.Get(name)
	switch {
	case !exists:
		return fmt.Errorf("account %q: %w", name, dynamic.ErrNotFound)
	case !Stored.IsSourceOf(row.Origin) || isDeleting(row):
		return fmt.Errorf("account %q was not imported from Clouddriver's account storage (accounts.dynamic.scan.stored): %w", name, ErrNotReplaced)
	}
	stored, found, err := s.opts.Store.ClouddriverAccount(ctx, name)
	switch {
	case err != nil:
		return err
	case !found || !isOriginUnchanged(row.Origin, storedOrigin(stored.ModifiedAt)):
		return fmt.Errorf("account %q was just changed or deleted in Clouddriver; retry after the next scan: %w", name, ErrNotReplaced)
	}
	var body map[string]json.RawMessage
	var current string
	if json.Unmarshal(stored.Body, &body) != nil || json.Unmarshal(body["kubeconfigContents"], &current) != nil ||
		credentialsRefKey(stored.Body) != "" {
		return fmt.Errorf("account %q has no inline kubeconfig in Clouddriver's storage: %w", name, ErrNotReplaced)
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
		return fmt.Errorf("account %q was just changed in Clouddriver; retry the command: %w", name, ErrNotReplaced)
	}
	// Its time of change is another now; a scan would notice too.
	_, err = s.importAccount(ctx, Stored, name, row.Source)
	return err
}
