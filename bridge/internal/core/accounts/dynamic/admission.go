package dynamic

import (
	"context"
	"errors"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

// CheckServable returns the reason why agents must not serve a dynamic account, or "" if they may. It reloads the
// account before rejecting it, because another bridge may have just assigned the account.
func (s *Service) CheckServable(ctx context.Context, name string) (reason string, err error) {
	if reason = s.checkServableInMemory(name); reason == "" {
		return "", nil
	}
	if _, err := s.reloadRow(ctx, name); err != nil && !errors.Is(err, ErrNotFound) {
		return "", err
	}
	return s.checkServableInMemory(name), nil
}

func (s *Service) checkServableInMemory(name string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	row := s.rows[name]
	if !s.loaded || s.isDraining(row) {
		return ""
	}
	return CheckAdmission(row.State, false)
}

// Admission implements accounts.DynamicAccounts.
func (*Service) Admission() store.AdmissionFunc { return CheckAdmission }

// CheckAdmission returns the reason why a dynamic account in the given state must not be stored in the registry, or ""
// if it may be stored. An empty state means that the account does not exist. listed is true if the registry already has
// the account. An account that is being removed is admitted only if listed is true.
func CheckAdmission(state string, listed bool) string {
	switch s := State(state); {
	case s == "":
		return "the dynamic account no longer exists"
	// ToMigrate and Failed are admitted because the next attempt may assign the account to its previous agents.
	case s.isAssigned(), s == ToMigrate, s == Failed, s.IsBeingRemoved() && listed:
		return ""
	}
	return "the dynamic account is " + state
}
