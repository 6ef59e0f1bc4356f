package dynamic

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

// Import creates or updates an account that is imported from Clouddriver. A new account is activated, and an existing
// account keeps its state. Import returns ErrExists if the existing account did not come from Clouddriver.
func (s *Service) Import(ctx context.Context, req ChangeRequest, d Definition) (store.DynamicAccount, error) {
	newCopy, err := s.withBuiltInNamespace(ctx, d)
	if err != nil {
		return store.DynamicAccount{}, err
	}
	row, err := s.Add(ctx, req, newCopy, true)
	if !errors.Is(err, ErrExists) {
		return row, err
	}
	if row, err = s.reloadRow(ctx, d.Name); err != nil {
		return row, err
	}
	if row.ImportedFrom == req.Origin {
		return row, s.updateSource(ctx, row, req)
	}
	return s.updateWithRetry(ctx, req, d.Name, s.replaceEvent(), func(row *store.DynamicAccount) ([]byte, error) {
		if row.ImportedFrom == "" {
			return nil, fmt.Errorf(
				"account %q was added through the API (%s) and cannot be overwritten by an import from Clouddriver: %w", d.Name,
				row.Source, ErrExists)
		}
		if err := s.keepDefaultNamespace(ctx, *row, &d); err != nil {
			return nil, err
		}
		return s.applyDefinition(row, req, d)
	})
}

// updateSource stores req.Source in an otherwise unchanged account. It does nothing unless req.UpdateSource is set.
func (s *Service) updateSource(ctx context.Context, row store.DynamicAccount, req ChangeRequest) (err error) {
	for range maxWriteAttempts {
		if !req.UpdateSource || row.Source == req.Source {
			return nil
		}
		next := row
		next.Source = req.Source
		if done, err := s.writeRow(ctx, row, next, nil, StepResult{TimerDelay: s.timeUntilDue(row)}); done ||
			err != nil {
			return err
		}
		if row, err = s.reloadRow(ctx, row.Name); err != nil {
			return err
		}
	}
	return fmt.Errorf("account %q is being modified concurrently; try again", row.Name)
}

// Kubeconfig returns the decrypted kubeconfig of an account.
func (s *Service) Kubeconfig(ctx context.Context, name string) (string, error) {
	encrypted, _, err := s.opts.Store.EncryptedKubeconfigs(ctx, []string{name})
	if err != nil {
		return "", err
	}
	plaintext, err := s.opts.Keyring.Decrypt(store.KubeconfigSecretPrefix+name, encrypted[name])
	if err != nil {
		return "", fmt.Errorf("kubeconfig of account %q: %w", name, err)
	}
	return string(plaintext), nil
}

// applyDefinition copies d into row and returns the encrypted kubeconfig. It returns nil if d keeps the stored
// kubeconfig.
func (s *Service) applyDefinition(row *store.DynamicAccount, req ChangeRequest, d Definition) ([]byte, error) {
	if d.Labels != nil {
		row.Labels = d.Labels
	}
	row.Definition = d.AgentConfigJSON
	row.ImportedFrom = cmp.Or(req.Origin, row.ImportedFrom)
	row.Zone = cmp.Or(d.Zone, row.Zone)
	if d.KeepKubeconfig {
		return nil, nil
	}
	if err := checkTeamCredentials(req, d); err != nil {
		return nil, err
	}
	if len(req.Team) == 0 {
		row.Source = SourceOf(*row) // The team no longer owns the account.
	}
	return s.opts.Keyring.Encrypt(store.KubeconfigSecretPrefix+d.Name, d.Kubeconfig)
}
