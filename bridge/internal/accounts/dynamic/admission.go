package dynamic

import (
	"context"
	"errors"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/store"
)

// Forbids says why no agent may serve a dynamic account; "" if one may. What this bridge does not know, or knows to be
// otherwise, it reads anew: another one may have given the account away a moment ago.
func (s *Service) Forbids(ctx context.Context, name string) (reason string, err error) {
	if reason = s.forbids(name); reason == "" {
		return "", nil
	}
	if _, err := s.fresh(ctx, name); err != nil && !errors.Is(err, ErrUnknown) {
		return "", err
	}
	return s.forbids(name), nil
}

func (s *Service) forbids(name string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	row := s.rows[name]
	if !s.complete || s.lingers(row, time.Now()) {
		return ""
	}
	return Admits(row.State, false)
}

// Admission implements accounts.Given.
func (*Service) Admission() store.Admission { return Admits }

// Admits says why a dynamic account in a state ("": it is not there) may not come into the list of accounts; "" if it
// may. One that leaves stays in the list, if it is there, until it is taken out (store.Admission).
func Admits(state string, listed bool) string {
	switch s := State(state); {
	case s == "":
		return "the dynamic account no longer exists"
	// those that are to be tried again may come back to the agents that had them
	case s.wanted(), s == ToMigrate, s == Failed, s.Leaving() && listed:
		return ""
	}
	return "the dynamic account is " + state
}
