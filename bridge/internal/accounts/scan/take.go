package scan

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/accounts/dynamic"
)

// How an account came to be taken, as fairlead_dynamic has it: by a scan, or because somebody stored it anew.
const (
	sourceScan        = "scan"
	sourceCredentials = "credentials"
)

// take takes an account over. refused says why it cannot be, as it is; an error is of now.
func (s *Scanner) take(ctx context.Context, source Source, name, by string) (refused string, err error) {
	a, err := s.read(ctx, source, name)
	if err != nil || a == nil {
		return "", err // it has just been deleted
	}
	d, err := a.parse(s.o.Servers)
	if err == nil && d.Name != name {
		err = fmt.Errorf("name: %q in the account definition does not match the account name", d.Name)
	}
	if err == nil {
		_, err = s.o.Dynamic.Adopt(ctx, dynamic.ChangeRequest{
			Actor:        actor,
			Source:       by,
			UpdateSource: by == sourceCredentials,
			Origin:       a.Origin,
		}, d)
		switch {
		case errors.Is(err, dynamic.ErrInvalidState), errors.Is(err, dynamic.ErrNotLoaded):
			return "", err
		case err != nil && !errors.Is(err, dynamic.ErrExists) && !errors.Is(err, dynamic.ErrNameInUse) &&
			!errors.Is(err, dynamic.ErrStaticAccount) && !errors.Is(err, dynamic.ErrNoEligibleAgent) &&
			!errors.Is(err, dynamic.ErrDanglingReference):
			return "", err // the database's
		}
	}
	if err == nil && d.Warning != "" {
		s.o.Log.Warn("ignoring account settings that Clouddriver also ignores", "account", name, "source", string(source),
			"keys", d.Warning)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil {
		delete(s.refused[source], name)
		return "", nil
	}
	origin := a.Origin
	if errors.Is(err, dynamic.ErrExists) || errors.Is(err, dynamic.ErrNameInUse) ||
		errors.Is(err, dynamic.ErrStaticAccount) ||
		errors.Is(err, dynamic.ErrNoEligibleAgent) || errors.Is(err, errUntold) {
		origin = ""
	}
	if before := s.refused[source][name]; before.reason != err.Error() {
		s.o.Log.Warn("account was not imported and remains with the built-in Kubernetes provider", "account", name, "source", string(source),
			"reason", err)
	}
	s.refused[source][name] = refusal{origin, err.Error()}
	return err.Error(), nil
}

// read is an account as its source has it now; nil: it has none.
func (s *Scanner) read(ctx context.Context, source Source, name string) (*Account, error) {
	if source == Configured {
		report := s.reports.present()
		if report == nil || report.Definitions[name] == nil {
			return nil, nil
		}
		return s.resolved(source, name, configuredOrigin(report.Definitions[name]), report.Definitions[name]), nil
	}
	stored, there, err := s.o.Store.ClouddriverAccount(ctx, name)
	if err != nil || !there {
		return nil, err
	}
	return s.resolved(source, name, storedOrigin(stored.ModifiedAt), stored.Body), nil
}

// leave deletes those of the missing accounts that have vanished.
func (s *Scanner) leave(ctx context.Context, source Source, missing []string, listed int) (deleted int, err error) {
	now := time.Now()
	since := map[string]time.Time{}
	s.mu.Lock()
	for _, name := range missing {
		before, known := s.missing[source][name]
		if !known {
			s.o.Log.Warn("imported account no longer exists in its source", "account", name, "source", string(source))
		}
		if !known || listed == 0 { // an empty listing says nothing of it
			before = now
		}
		since[name] = before
	}
	s.missing[source] = since
	s.mu.Unlock()
	for _, name := range missing {
		proven := false
		if source == Stored {
			if proven, err = s.o.Store.IsClouddriverAccountDeleted(ctx, name); err != nil {
				return deleted, err
			}
		}
		if !Vanished(proven, listed, now.Sub(since[name])) {
			continue
		}
		if _, err := s.o.Dynamic.Transition(ctx, dynamic.ChangeRequest{Actor: actor}, name, dynamic.Delete,
			""); err != nil &&
			!errors.Is(err, dynamic.ErrNotFound) {
			return deleted, err
		}
		deleted++
	}
	return deleted, nil
}
