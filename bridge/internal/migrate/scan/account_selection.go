package scan

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/dynamic"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

// AccountSelection tells the Clouddriver plugin which accounts to send to the bridge, and which accounts Clouddriver
// must not
// serve itself.
type AccountSelection struct {
	// StoredPatterns selects the accounts in Clouddriver's database whose changes the plugin reports immediately.
	// ConfiguredPatterns selects the accounts that the plugin reports from Clouddriver's other sources. ExcludePatterns
	// excludes accounts from both selections.
	StoredPatterns, ConfiguredPatterns, ExcludePatterns []string
	// InterceptedAccounts lists stored accounts that Clouddriver must not serve itself, even if no agent serves them
	// yet.
	InterceptedAccounts []string
	// ExternalCredentialAccounts lists stored accounts whose credentials are in a file, a secret or the pod. The plugin
	// must resolve these credentials and send them to the bridge.
	ExternalCredentialAccounts []string
	// FullReportSeq is a sequence number that increases to request an immediate report of all accounts. The plugin
	// returns the number in PluginReport.FullReportSeq.
	FullReportSeq uint64
}

// AccountSelection returns the accounts that the plugin must intercept and report. Until the dynamic accounts are
// loaded, it
// returns false, and the plugin keeps its previous selection.
func (s *Scanner) AccountSelection() (c AccountSelection, ok bool) {
	rows, complete := s.opts.DynamicAccounts.List()
	if !complete {
		return c, false
	}
	rules := s.effectiveRules(rows)
	c = AccountSelection{ConfiguredPatterns: slices.Concat(rules.ConfiguredPatterns,
		rules.accountsAdoptedFrom(ConfiguredSource)),
		ExcludePatterns: rules.ExcludePatterns}
	if s.opts.InterceptChanges {
		c.StoredPatterns = slices.Concat(rules.StoredPatterns, rules.accountsAdoptedFrom(StoredSource))
	}
	returned := s.opts.ReturnedAccounts()
	for _, row := range rows {
		// Skip returned accounts, because Clouddriver's built-in provider serves them again.
		if _, isReturned := returned[row.Name]; isIntercepted(row) && !isReturned {
			c.InterceptedAccounts = append(c.InterceptedAccounts, row.Name)
		}
		if StoredSource.IsSourceOf(row.ImportedFrom) && strings.Contains(row.ImportedFrom, digestSeparator) {
			c.ExternalCredentialAccounts = append(c.ExternalCredentialAccounts, row.Name)
		}
	}
	s.pluginReports.addPendingRequests(&c)
	return c, true
}

// OriginOf returns the origin (see ListedAccount) for an account that is about to be added outside a scan. Storing the
// origin makes scans sync later changes from Clouddriver's storage. OriginOf returns "" if Clouddriver does not store
// the account or no pattern matches it.
func (s *Scanner) OriginOf(ctx context.Context, name string) (origin string, err error) {
	if !s.matches(StoredSource, name) {
		return "", nil
	}
	stored, found, err := s.opts.Store.ClouddriverAccount(ctx, name)
	if err != nil || !found {
		return "", err
	}
	return s.originWithCredentials(name, storedOrigin(stored.ModifiedAt)), nil
}

// isIntercepted reports whether an account was imported when it was first stored, so that Clouddriver never served it.
// It returns false if the account is inactive or being removed, because Clouddriver then serves it.
func isIntercepted(row store.DynamicAccount) bool {
	return row.Source == sourceIntercepted && StoredSource.IsSourceOf(row.ImportedFrom) &&
		dynamic.State(row.State) != dynamic.Inactive && !dynamic.State(row.State).IsBeingRemoved()
}

// HandleAccountChange syncs an account that was just changed in Clouddriver's database. isNew is true if Clouddriver
// did not
// have the account before.
//
// imported is true if agents serve the account or will serve it. Otherwise reason explains the problem with the
// account, if there is one. An error means that the outcome is not known yet.
func (s *Scanner) HandleAccountChange(ctx context.Context, name string, isNew bool) (imported bool, reason string,
	err error) {
	if !s.opts.InterceptChanges || !s.matches(StoredSource, name) {
		return false, "", nil
	}
	a, err := s.readAccount(ctx, StoredSource, name)
	switch {
	case err != nil:
		return false, "", err
	case a == nil:
		return false, "", s.deleteIfOriginDeleted(ctx, name)
	case errors.Is(a.Problem, errCredentialsNotReported):
		return false, "", nil // The import follows once the plugin reports the credentials.
	}
	importSource := sourceScan
	if isNew {
		importSource = sourceIntercepted
	} else if _, exists := s.opts.DynamicAccounts.Get(name); !exists {
		if names, err := s.opts.Store.ArmoryAccountNames(ctx); err != nil || slices.Contains(names, name) {
			return false, "", err // Accounts of the Armory Scale Agent are left for a migration wave.
		}
	}
	reason, err = s.importAccount(ctx, StoredSource, name, importSource)
	return err == nil && reason == "", reason, err
}

// deleteIfOriginDeleted deletes an imported account if Clouddriver's history marks the original as deleted.
func (s *Scanner) deleteIfOriginDeleted(ctx context.Context, name string) error {
	row, ok := s.opts.DynamicAccounts.Get(name)
	if !ok || !s.effectiveRules([]store.DynamicAccount{row}).shouldDeleteWithOriginal(StoredSource, row) {
		return nil
	}
	deleted, err := s.opts.Store.IsClouddriverAccountDeleted(ctx, name)
	if err != nil || !deleted {
		return err
	}
	if _, err = s.opts.DynamicAccounts.Transition(ctx, dynamic.ChangeRequest{Actor: auditActor}, name, dynamic.Delete,
		""); errors.Is(err, dynamic.ErrNotFound) {
		return nil
	}
	return err
}
