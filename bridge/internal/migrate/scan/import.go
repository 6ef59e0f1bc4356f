package scan

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/dynamic"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// These are values of the Source field of a dynamic account. sourceScan means that a scan found the account.
// sourceIntercepted means that the account was imported when a user first stored it in Clouddriver.
const (
	sourceScan        = "scan"
	sourceIntercepted = "credentials"
)

// importAccount creates or updates the dynamic account for a Clouddriver account. It returns the reason if the account
// is rejected, and an error for a transient failure.
func (s *Scanner) importAccount(ctx context.Context, source Source, name, importSource string) (reason string,
	err error) {
	a, err := s.readAccount(ctx, source, name)
	if err != nil || a == nil {
		return "", err // The account was just deleted, or the read failed.
	}
	d, err := a.parse(s.opts.AllowedServers)
	if err == nil && d.Name != name {
		err = fmt.Errorf("name: %q in the account definition does not match the account name", d.Name)
	}
	if err == nil {
		_, err = s.opts.DynamicAccounts.Import(ctx, dynamic.ChangeRequest{
			Actor:        auditActor,
			Source:       importSource,
			UpdateSource: importSource == sourceIntercepted,
			Origin:       a.Origin,
		}, d)
		switch {
		case errors.Is(err, dynamic.ErrInvalidState), errors.Is(err, dynamic.ErrNotLoaded):
			return "", err
		case err != nil && !errors.Is(err, dynamic.ErrExists) && !errors.Is(err, dynamic.ErrNameInUse) &&
			!errors.Is(err, dynamic.ErrStaticAccount) && !errors.Is(err, dynamic.ErrNoEligibleAgent) &&
			!errors.Is(err, dynamic.ErrDanglingReference):
			return "", err // Any other error comes from the database, so the import is retried.
		}
	}
	if err == nil && d.Warning != "" {
		s.opts.Log.Warn("ignoring account settings that Clouddriver also ignores", "account", name, "source", string(source),
			"keys", d.Warning)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil {
		delete(s.rejectedImports[source], name)
		return "", nil
	}
	origin := a.Origin
	if errors.Is(err, dynamic.ErrExists) || errors.Is(err, dynamic.ErrNameInUse) ||
		errors.Is(err, dynamic.ErrStaticAccount) ||
		errors.Is(err, dynamic.ErrNoEligibleAgent) || errors.Is(err, errCredentialsNotReported) {
		origin = ""
	}
	if previous := s.rejectedImports[source][name]; previous.reason != err.Error() {
		s.opts.Log.Warn("account was not imported and remains with the built-in Kubernetes provider", "account", name, "source", string(source),
			"reason", err)
	}
	s.rejectedImports[source][name] = importRejection{origin, err.Error(),
		cmp.Or(reasoncode.FromError(err), reasoncode.InvalidConfiguration)}
	return err.Error(), nil
}

// readAccount returns the current state of an account in a source, or nil if the source does not have it.
func (s *Scanner) readAccount(ctx context.Context, source Source, name string) (*Account, error) {
	if source == ConfiguredSource {
		report := s.pluginReports.currentReport()
		if report == nil || report.Definitions[name] == nil {
			return nil, nil
		}
		return s.resolveAccount(source, name, configuredOrigin(report.Definitions[name]), report.Definitions[name]), nil
	}
	stored, found, err := s.opts.Store.ClouddriverAccount(ctx, name)
	if err != nil || !found {
		return nil, err
	}
	return s.resolveAccount(source, name, storedOrigin(stored.ModifiedAt), stored.Body), nil
}

// deleteMissingAccounts deletes the missing accounts for which ShouldDelete returns true.
func (s *Scanner) deleteMissingAccounts(ctx context.Context, source Source, missing []string, listed int) (deleted int,
	err error) {
	now := time.Now()
	since := map[string]time.Time{}
	s.mu.Lock()
	for _, name := range missing {
		firstMissing, wasMissing := s.missingSince[source][name]
		if !wasMissing {
			s.opts.Log.Warn("imported account no longer exists in its source", "account", name, "source", string(source))
		}
		if !wasMissing || listed == 0 { // An empty listing does not prove a deletion, so it restarts the grace period.
			firstMissing = now
		}
		since[name] = firstMissing
	}
	s.missingSince[source] = since
	s.mu.Unlock()
	for _, name := range missing {
		deletedInHistory := false
		if source == StoredSource {
			if deletedInHistory, err = s.opts.Store.IsClouddriverAccountDeleted(ctx, name); err != nil {
				return deleted, err
			}
		}
		if !ShouldDelete(deletedInHistory, listed, now.Sub(since[name])) {
			continue
		}
		if _, err := s.opts.DynamicAccounts.Transition(ctx, dynamic.ChangeRequest{Actor: auditActor}, name,
			dynamic.Delete, ""); err != nil &&
			!errors.Is(err, dynamic.ErrNotFound) {
			return deleted, err
		}
		deleted++
	}
	return deleted, nil
}
