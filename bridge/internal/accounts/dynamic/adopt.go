package dynamic

import (
	"context"
	"errors"
	"fmt"

	"github.com/fairlead/fairlead/bridge/internal/store"
)

// Adopt stores an account that Clouddriver has, new or as it is now. A new one is activated; one that is there keeps
// its state. One that somebody added otherwise is left as it is: ErrExists.
func (s *Service) Adopt(ctx context.Context, w Wish, d Definition) (store.Dynamic, error) {
	row, err := s.Add(ctx, w, d, true)
	if !errors.Is(err, ErrExists) {
		return row, err
	}
	if row, err = s.fresh(ctx, d.Name); err != nil {
		return row, err
	}
	if row.Origin == w.Origin {
		return row, s.resource(ctx, row, w)
	}
	return s.change(ctx, w, d.Name, s.replace(), func(row *store.Dynamic) ([]byte, error) {
		if row.Origin == "" {
			return nil, fmt.Errorf(
				"account %q was added through the API (%s) and cannot be overwritten by an import from Clouddriver: %w", d.Name,
				row.Source, ErrExists)
		}
		return s.renew(row, w, d)
	})
}

// resource notes that an account, which is as it was, came otherwise than was known.
func (s *Service) resource(ctx context.Context, row store.Dynamic, w Wish) (err error) {
	for range tries {
		if !w.Fresh || row.Source == w.Source {
			return nil
		}
		next := row
		next.Source = w.Source
		if done, err := s.write(ctx, row, next, nil, Result{Due: s.remaining(row)}); done || err != nil {
			return err
		}
		if row, err = s.fresh(ctx, row.Name); err != nil {
			return err
		}
	}
	return fmt.Errorf("account %q is being modified concurrently; try again", row.Name)
}

// Kubeconfig opens the kubeconfig of an account.
func (s *Service) Kubeconfig(ctx context.Context, name string) (string, error) {
	sealed, _, err := s.o.Store.Kubeconfigs(ctx, []string{name})
	if err != nil {
		return "", err
	}
	plain, err := s.o.Key.Open(store.SecretPrefix+name, sealed[name])
	if err != nil {
		return "", fmt.Errorf("kubeconfig of account %q: %w", name, err)
	}
	return string(plain), nil
}

// renew gives a row another definition.
func (s *Service) renew(row *store.Dynamic, w Wish, d Definition) ([]byte, error) {
	if d.Labels != nil {
		row.Labels = d.Labels
	}
	row.Definition = d.JSON
	if w.Origin != "" {
		row.Origin = w.Origin
	}
	if d.Zone != "" {
		row.Zone = d.Zone
	}
	if d.Kept {
		return nil, nil
	}
	return s.o.Key.Seal(store.SecretPrefix+d.Name, d.Kubeconfig)
}
