package dynamic

import (
	"context"
	"errors"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/store"
)

// Forbids says why no agent may serve a dynamic account; "" if one may. What this bridge does not know, or knows to be
// otherwise, it reads anew: another one may have given the account away a moment ago.
func (s *Service) CheckServable(ctx context.Context, name string) (reason string, err error) {
	if reason = s.checkServableCached(name); reason == "" {
		return "", nil
	}
	if _, err := s.reloadRow(ctx, name); err != nil && !errors.Is(err, ErrNotFound) {
		return "", err
	}
	return s.checkServableCached(name), nil
}

func (s *Service) checkServableCached(name string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	row := s.rows[name]
	if !s.loaded || s.isDraining(row, time.Now()) {
		return ""
	}
	return CheckAdmission(row.State, false)
}

// Admission implements accounts.Given.
func (*Service) Admission() store.Admission { return CheckAdmission }

// Admits says why a dynamic account in a state ("": it is not there) may not come into the list of accounts; "" if it
// may. One that leaves stays in the list, if it is there, until it is taken out (store.Admission).
func CheckAdmission(state string, listed bool) string {
	switch s := State(state); {
	case s == "":
		return "the dynamic account no longer exists"
	// those that are to be tried again may come back to the agents that had them
	case s.isAssigned(), s == ToMigrate, s == Failed, s.IsLeaving() && listed:
		return ""
	}
	return "the dynamic account is " + state
}
