package scan

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/accounts/dynamic"
	"github.com/fairlead/fairlead/bridge/internal/store"
)

// Capture is what Clouddriver's plugin has to know.
type Capture struct {
	// Stored are patterns of names whose changes in Clouddriver's storage are to be told at once, Configured of
	// accounts in other sources that are to be reported; Except are of neither.
	Stored, Configured, Except []string
	// Names are of stored accounts that Clouddriver must not serve by itself, though no agent may serve them yet.
	Names []string
	// Referring are stored accounts whose credentials are to be reported, because their definitions only refer to them.
	Referring []string
	// Survey rises when a report is wanted at once, which repeats the number.
	Survey uint64
}

// Capture returns it as it is now; false: it is not known yet, and what was said before holds.
func (s *Scanner) Capture() (c Capture, ok bool) {
	rows, complete := s.opts.Dynamic.List()
	if !complete {
		return c, false
	}
	rules := s.effectiveRules(rows)
	c = Capture{Configured: slices.Concat(rules.Configured, rules.adoptedFrom(Configured)), Except: rules.Except}
	if s.opts.Intercept {
		c.Stored = slices.Concat(rules.Stored, rules.adoptedFrom(Stored))
	}
	released := s.opts.Released()
	for _, row := range rows {
		// a released account is Clouddriver's again
		if _, isReleased := released[row.Name]; isCaptured(row) && !isReleased {
			c.Names = append(c.Names, row.Name)
		}
		if Stored.IsSourceOf(row.Origin) && strings.Contains(row.Origin, digestSeparator) {
			c.Referring = append(c.Referring, row.Name)
		}
	}
	s.reports.addRequests(&c)
	return c, true
}

// Follows is the origin (store.Dynamic) of an account that is about to be added otherwise: what is changed from now on
// in Clouddriver's storage is changed here too, if patterns name it. "": it follows nothing.
func (s *Scanner) OriginOf(ctx context.Context, name string) (origin string, err error) {
	if !s.matches(Stored, name) {
		return "", nil
	}
	stored, found, err := s.opts.Store.ClouddriverAccount(ctx, name)
	if err != nil || !found {
		return "", err
	}
	return s.originWithCredentials(name, storedOrigin(stored.ModifiedAt)), nil
}

// captured tells whether an account was new when it was stored, so that it never was Clouddriver's own. One that is
// INACTIVE was given back.
func isCaptured(row store.DynamicAccount) bool {
	return row.Source == sourceCredentials && Stored.IsSourceOf(row.Origin) &&
		dynamic.State(row.State) != dynamic.Inactive && !dynamic.State(row.State).IsLeaving()
}

// Notice looks at one stored account at once: somebody has just changed it. fresh: Clouddriver did not have it before.
// taken: agents serve it, or will; otherwise reason says why not, if anything is wrong with it. An error says that
// this cannot be told now.
func (s *Scanner) HandleChange(ctx context.Context, name string, isNew bool) (imported bool, reason string, err error) {
	if !s.opts.Intercept || !s.matches(Stored, name) {
		return false, "", nil
	}
	a, err := s.readAccount(ctx, Stored, name)
	switch {
	case err != nil:
		return false, "", err
	case a == nil:
		return false, "", s.deleteIfOriginDeleted(ctx, name)
	case errors.Is(a.Problem, errNotReported):
		return false, "", nil // the plugin tells its credentials next, and then it is taken
	}
	importSource := sourceScan
	if isNew {
		importSource = sourceCredentials
	} else if _, exists := s.opts.Dynamic.Get(name); !exists {
		if names, err := s.opts.Store.ArmoryNames(ctx); err != nil || slices.Contains(names, name) {
			return false, "", err // it comes by a wave
		}
	}
	reason, err = s.importAccount(ctx, Stored, name, importSource)
	return err == nil && reason == "", reason, err
}

// forget deletes an account of ours that Clouddriver's history calls deleted.
func (s *Scanner) deleteIfOriginDeleted(ctx context.Context, name string) error {
	row, ok := s.opts.Dynamic.Get(name)
	if !ok || !s.effectiveRules([]store.DynamicAccount{row}).isDeletedWithOrigin(Stored, row) {
		return nil
	}
	deleted, err := s.opts.Store.IsClouddriverAccountDeleted(ctx, name)
	if err != nil || !deleted {
		return err
	}
	if _, err = s.opts.Dynamic.Transition(ctx, dynamic.ChangeRequest{Actor: auditActor}, name, dynamic.Delete,
		""); errors.Is(err, dynamic.ErrNotFound) {
		return nil
	}
	return err
}
