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
var ErrSeal = errors.New("nothing was replaced")

// Seal replaces the kubeconfig that Clouddriver has stored of an account by a reference to the sealed one of its
// dynamic account. history: in earlier revisions, which Clouddriver keeps, as well; what they had is lost. Only agents
// can serve the account then, so they must have done so already.
func (s *Scanner) Seal(ctx context.Context, who, name string, history bool) error {
	row, known := s.o.Dynamic.Get(name)
	if state := dynamic.State(row.State); known && Stored.From(row.Origin) && state != dynamic.Active &&
		state != dynamic.Orphaned {
		return fmt.Errorf("account %q is %s, so Clouddriver still needs its kubeconfig; retry when the account is %s: %w", name, state, dynamic.Active, ErrSeal)
	}
	reference := store.KubeconfigPlaceholder(name)
	var scrubbed *string
	if history {
		scrubbed = &reference
	}
	return s.replace(ctx, who, name, scrubbed, func(string) (string, error) { return reference, nil })
}

// Unseal puts the kubeconfig back: what agents have, with the chosen context alone.
func (s *Scanner) Unseal(ctx context.Context, who, name string) error {
	return s.replace(ctx, who, name, nil, func(present string) (string, error) {
		if present != store.KubeconfigPlaceholder(name) {
			return present, nil
		}
		return s.o.Dynamic.Kubeconfig(ctx, name)
	})
}

// UnsealIfSealed is Unseal for accounts of which it is not known whether they are sealed.
func (s *Scanner) UnsealIfSealed(ctx context.Context, who, name string) error {
	sealed, err := s.IsSealed(ctx, name)
	if err != nil || !sealed {
		return err
	}
	return s.Unseal(ctx, who, name)
}

// IsSealed tells whether Clouddriver's stored kubeconfig of an account is a reference to ours.
func (s *Scanner) IsSealed(ctx context.Context, name string) (bool, error) {
	row, known := s.o.Dynamic.Get(name)
	if !known || !Stored.From(row.Origin) {
		return false, nil
	}
	stored, there, err := s.o.Store.ClouddriverAccount(ctx, name)
	if err != nil || !there {
		return false, err
	}
	var body struct{ KubeconfigContents string }
	return json.Unmarshal(stored.Body, &body) == nil && body.KubeconfigContents == store.KubeconfigPlaceholder(name),
		nil
}

// replace gives a stored account another kubeconfig.
func (s *Scanner) replace(ctx context.Context, who, name string, scrubbed *string,
	by func(present string) (string, error)) error {
	row, known := s.o.Dynamic.Get(name)
	switch {
	case !known:
		return fmt.Errorf("account %q: %w", name, dynamic.ErrNotFound)
	case !Stored.From(row.Origin) || leaving(row):
		return fmt.Errorf("account %q was not imported from Clouddriver's account storage (accounts.dynamic.scan.stored): %w", name, ErrSeal)
	}
	stored, there, err := s.o.Store.ClouddriverAccount(ctx, name)
	switch {
	case err != nil:
		return err
	case !there || !unchanged(row.Origin, storedOrigin(stored.ModifiedAt)):
		return fmt.Errorf("account %q was just changed or deleted in Clouddriver; retry after the next scan: %w", name, ErrSeal)
	}
	var body map[string]json.RawMessage
	var present string
	if json.Unmarshal(stored.Body, &body) != nil || json.Unmarshal(body["kubeconfigContents"], &present) != nil ||
		reference(stored.Body) != "" {
		return fmt.Errorf("account %q has no inline kubeconfig in Clouddriver's storage: %w", name, ErrSeal)
	}
	next, err := by(present)
	if err != nil || next == present && scrubbed == nil {
		return err
	}
	if body["kubeconfigContents"], err = json.Marshal(next); err != nil {
		return err
	}
	content, err := json.Marshal(body)
	if err != nil {
		return err
	}
	done, err := s.o.Store.ReplaceClouddriverAccount(ctx, stored, content, who, scrubbed)
	if err != nil {
		return err
	}
	if !done {
		return fmt.Errorf("account %q was just changed in Clouddriver; retry the command: %w", name, ErrSeal)
	}
	// Its time of change is another now; a scan would notice too.
	_, err = s.take(ctx, Stored, name, row.Source)
	return err
}
