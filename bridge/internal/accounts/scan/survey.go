package scan

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/accounts/dynamic"
	"github.com/fairlead/fairlead/bridge/internal/store"
)

// SourceAdoption is the source (store.Dynamic) of accounts that somebody had taken over by name. They are followed as
// those that patterns name.
const SourceAdoption = "adoption"

// SourceCopy is the source of accounts that POST /armory/accounts copied with credentials that Clouddriver had to read.
// They follow its changes, or a rotated secret would end them. As in the Armory Scale Agent they outlive the original,
// unless patterns name them.
const SourceCopy = "armory-copy"

// Account is one that Clouddriver serves by itself, or would.
type Account struct {
	Name   string
	Source Source
	// Origin is what a dynamic account follows that is made of it (store.Dynamic).
	Origin string
	// Definition is as Clouddriver has it, with its credentials. Problem says why it lacks them.
	Definition []byte
	Problem    error
	// Refers: its credentials are in a file, a secret or the pod, and may change there.
	HasExternalCredentials bool
}

// parse reads the definition. servers is as for dynamic.Parse.
func (a *Account) parse(servers []string) (dynamic.Definition, error) {
	if a.Problem != nil {
		return dynamic.Definition{}, a.Problem
	}
	return dynamic.ParseStored(a.Definition, servers)
}

// resolved gives a definition the credentials to which it refers, as Clouddriver's plugin has told them.
func (s *Scanner) resolveAccount(source Source, name, origin string, definition []byte) *Account {
	a := &Account{Name: name, Source: source, Origin: s.originWithCredentials(name, origin), Definition: definition}
	key := credentialsRefKey(definition)
	if key == "" {
		return a
	}
	a.HasExternalCredentials = true
	if source == Stored {
		s.reports.requestCredentials(name)
	}
	err := errNotReported
	if c, ok := s.reports.credentials(name); ok {
		a.Definition, err = c.inlineInto(definition)
	}
	if err != nil {
		a.Problem = fmt.Errorf("%s: %w", key, err)
	}
	return a
}

// rules are those of the configuration and of people who had accounts taken over by name.
func (s *Scanner) effectiveRules(rows []store.DynamicAccount) Rules {
	r := s.opts.Rules
	r.Adopted = map[string]Source{}
	for _, row := range rows {
		for _, source := range []Source{Stored, Configured} {
			if (row.Source == SourceAdoption || row.Source == SourceCopy) && source.IsSourceOf(row.Origin) {
				r.Adopted[row.Name] = source
			}
		}
	}
	return r
}

func (s *Scanner) matches(source Source, name string) bool {
	row, exists := s.opts.Dynamic.Get(name)
	if !exists {
		return s.opts.Rules.matches(source, name)
	}
	return s.effectiveRules([]store.DynamicAccount{row}).matches(source, name)
}

// Survey lists all Kubernetes accounts that Clouddriver has, by name, as they are now. It asks the plugin of this
// bridge's Clouddriver, and fails with ErrNoPlugin if that is silent.
func (s *Scanner) ListAccounts(ctx context.Context) ([]*Account, error) {
	stored := map[string]store.ClouddriverAccount{}
	for after := ""; ; {
		page, err := s.opts.Store.ClouddriverAccounts(ctx, after, pageSize)
		if errors.Is(err, store.ErrNoAccountStorage) {
			break
		}
		if err != nil {
			return nil, err
		}
		for _, a := range page {
			stored[a.Name] = a
			if credentialsRefKey(a.Body) != "" {
				s.reports.requestCredentials(a.Name)
			}
		}
		if len(page) < pageSize {
			break
		}
		after = page[len(page)-1].Name
	}
	report, err := s.reports.requestReport(ctx)
	if err != nil {
		return nil, err
	}
	all := map[string]*Account{}
	for name, definition := range report.Definitions {
		all[name] = s.resolveAccount(Configured, name, configuredOrigin(definition), definition)
	}
	for name, a := range stored { // Clouddriver prefers them
		all[name] = s.resolveAccount(Stored, name, storedOrigin(a.ModifiedAt), a.Body)
	}
	var list []*Account
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if a := all[name]; s.opts.Rules.isExcluded(name) {
			a.Problem = errors.New("excluded by accounts.dynamic.scan.except")
		}
		list = append(list, all[name])
	}
	return list, nil
}

// Original is an account of Clouddriver's as it is now, with its credentials; nil: there is none. Those of its
// configuration are known only while its plugin is connected.
func (s *Scanner) GetAccount(ctx context.Context, name string) (*Account, error) {
	source := Stored
	a, err := s.readAccount(ctx, source, name)
	switch {
	case err != nil || a != nil && !errors.Is(a.Problem, errNotReported):
		return a, err
	case a == nil:
		source = Configured
		err = s.reports.ensureRecentReport(ctx)
	default:
		_, err = s.reports.requestReport(ctx)
	}
	if err != nil {
		return nil, err
	}
	return s.readAccount(ctx, source, name)
}
