package scan

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/dynamic"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

// SourceAdoption is the source of dynamic accounts that a user explicitly imported from Clouddriver by name. Scans keep
// these accounts in sync, as if they matched a scan pattern.
const SourceAdoption = "adoption"

// SourceArmoryCopy is the source of dynamic accounts that POST /armory/accounts copied from Clouddriver and that have
// external credentials. Scans sync these accounts, which would otherwise break when a secret is rotated. As in the
// Armory Scale Agent, deleting the original does not delete the copy, unless its name matches a scan pattern.
const SourceArmoryCopy = "armory-copy"

// Account is an account that is defined in Clouddriver.
type Account struct {
	Name   string
	Source Source
	// Origin identifies this version of the account's definition (see ListedAccount). It is stored with the dynamic
	// account on import.
	Origin string
	// Definition is Clouddriver's definition with the credentials inlined. Problem explains why the credentials are
	// missing.
	Definition []byte
	Problem    error
	// HasExternalCredentials is true if the credentials come from a file, a secret or the pod, where they can change.
	HasExternalCredentials bool
}

// parse parses the account's definition. servers lists the API servers that the account's kubeconfig may use.
func (a *Account) parse(servers []string) (dynamic.Definition, error) {
	if a.Problem != nil {
		return dynamic.Definition{}, a.Problem
	}
	return dynamic.ParseStored(a.Definition, servers)
}

// resolveAccount returns an Account whose definition includes the external credentials that the plugin reported.
func (s *Scanner) resolveAccount(source Source, name, origin string, definition []byte) *Account {
	a := &Account{Name: name, Source: source, Origin: s.originWithCredentials(name, origin), Definition: definition}
	key := externalCredentialsKey(definition)
	if key == "" {
		return a
	}
	a.HasExternalCredentials = true
	if source == StoredSource {
		s.pluginReports.requestCredentials(name)
	}
	err := errCredentialsNotReported
	if c, ok := s.pluginReports.credentials(name); ok {
		a.Definition, err = c.inlineInto(definition)
	}
	if err != nil {
		a.Problem = fmt.Errorf("%s: %w", key, err)
	}
	return a
}

// effectiveRules returns the configured rules, extended by the accounts that users adopted or copied by name.
func (s *Scanner) effectiveRules(rows []store.DynamicAccount) Rules {
	r := s.opts.Rules
	r.AdoptedAccounts = map[string]Source{}
	for _, row := range rows {
		for _, source := range []Source{StoredSource, ConfiguredSource} {
			if (row.Source == SourceAdoption || row.Source == SourceArmoryCopy) && source.IsSourceOf(row.ImportedFrom) {
				r.AdoptedAccounts[row.Name] = source
			}
		}
	}
	return r
}

func (s *Scanner) matches(source Source, name string) bool {
	row, exists := s.opts.DynamicAccounts.Get(name)
	if !exists {
		return s.opts.Rules.matches(source, name)
	}
	return s.effectiveRules([]store.DynamicAccount{row}).matches(source, name)
}

// ListAccounts returns the current state of all of Clouddriver's Kubernetes accounts, sorted by name. It requests a
// report from the plugin, and returns ErrNoPlugin if none arrives.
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
			if externalCredentialsKey(a.Body) != "" {
				s.pluginReports.requestCredentials(a.Name)
			}
		}
		if len(page) < pageSize {
			break
		}
		after = page[len(page)-1].Name
	}
	report, err := s.pluginReports.requestFullReport(ctx)
	if err != nil {
		return nil, err
	}
	all := map[string]*Account{}
	for name, definition := range report.Definitions {
		all[name] = s.resolveAccount(ConfiguredSource, name, configuredOrigin(definition), definition)
	}
	for name, a := range stored { // Stored accounts take precedence in Clouddriver.
		all[name] = s.resolveAccount(StoredSource, name, storedOrigin(a.ModifiedAt), a.Body)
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

// GetAccount returns the current state of a Clouddriver account with its credentials, or nil if there is none. Accounts
// in Clouddriver's configuration are available only while the plugin is connected.
func (s *Scanner) GetAccount(ctx context.Context, name string) (*Account, error) {
	source := StoredSource
	a, err := s.readAccount(ctx, source, name)
	switch {
	case err != nil || a != nil && !errors.Is(a.Problem, errCredentialsNotReported):
		return a, err
	case a == nil:
		source = ConfiguredSource
		err = s.pluginReports.ensureRecentFullReport(ctx)
	default:
		_, err = s.pluginReports.requestFullReport(ctx)
	}
	if err != nil {
		return nil, err
	}
	return s.readAccount(ctx, source, name)
}
