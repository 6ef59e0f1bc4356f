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
func (s *Scanner) Capture() (c Capture, known bool) {
	rows, complete := s.o.Dynamic.List()
	if !complete {
		return c, false
	}
	rules := s.rules(rows)
	c = Capture{Configured: slices.Concat(rules.Configured, rules.adopted(Configured)), Except: rules.Except}
	if s.o.Intercept {
		c.Stored = slices.Concat(rules.Stored, rules.adopted(Stored))
	}
	released := s.o.Released()
	for _, row := range rows {
		if _, is := released[row.Name]; captured(row) && !is { // a released account is Clouddriver's again
			c.Names = append(c.Names, row.Name)
		}
		if Stored.From(row.Origin) && strings.Contains(row.Origin, readBy) {
			c.Referring = append(c.Referring, row.Name)
		}
	}
	s.reports.wants(&c)
	return c, true
}

// Follows is the origin (store.Dynamic) of an account that is about to be added otherwise: what is changed from now on
// in Clouddriver's storage is changed here too, if patterns name it. "": it follows nothing.
func (s *Scanner) Follows(ctx context.Context, name string) (origin string, err error) {
	if !s.covers(Stored, name) {
		return "", nil
	}
	stored, there, err := s.o.Store.ClouddriverAccount(ctx, name)
	if err != nil || !there {
		return "", err
	}
	return s.origin(name, storedOrigin(stored.ModifiedAt)), nil
}

// captured tells whether an account was new when it was stored, so that it never was Clouddriver's own. One that is
// INACTIVE was given back.
func captured(row store.DynamicAccount) bool {
	return row.Source == sourceCredentials && Stored.From(row.Origin) && dynamic.State(row.State) != dynamic.Inactive &&
		!dynamic.State(row.State).IsLeaving()
}

// Notice looks at one stored account at once: somebody has just changed it. fresh: Clouddriver did not have it before.
// taken: agents serve it, or will; otherwise reason says why not, if anything is wrong with it. An error says that
// this cannot be told now.
func (s *Scanner) Notice(ctx context.Context, name string, fresh bool) (taken bool, reason string, err error) {
	if !s.o.Intercept || !s.covers(Stored, name) {
		return false, "", nil
	}
	a, err := s.read(ctx, Stored, name)
	switch {
	case err != nil:
		return false, "", err
	case a == nil:
		return false, "", s.forget(ctx, name)
	case errors.Is(a.Problem, errUntold):
		return false, "", nil // the plugin tells its credentials next, and then it is taken
	}
	by := sourceScan
	if fresh {
		by = sourceCredentials
	} else if _, here := s.o.Dynamic.Get(name); !here {
		if names, err := s.o.Store.ArmoryNames(ctx); err != nil || slices.Contains(names, name) {
			return false, "", err // it comes by a wave
		}
	}
	reason, err = s.take(ctx, Stored, name, by)
	return err == nil && reason == "", reason, err
}

// forget deletes an account of ours that Clouddriver's history calls deleted.
func (s *Scanner) forget(ctx context.Context, name string) error {
	row, known := s.o.Dynamic.Get(name)
	if !known || !s.rules([]store.DynamicAccount{row}).leavesWith(Stored, row) {
		return nil
	}
	deleted, err := s.o.Store.IsClouddriverAccountDeleted(ctx, name)
	if err != nil || !deleted {
		return err
	}
	if _, err = s.o.Dynamic.Transition(ctx, dynamic.ChangeRequest{Actor: actor}, name, dynamic.Delete,
		""); errors.Is(err, dynamic.ErrNotFound) {
		return nil
	}
	return err
}
