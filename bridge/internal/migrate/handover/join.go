package handover

import (
	"context"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/migrate/inspect"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// joinInspectionTimeout limits the inspection for a join, which a client's request waits for.
const joinInspectionTimeout = 20 * time.Second

// InheritedRBAC returns the Helm values that grant a new agent the access of the account that it takes over. For a
// moved account, these are the values from the time of the move. They are empty if release 0.6.0 moved the account, or
// if an operator approved cluster-wide access that the built-in account lacked.
func (s *Service) InheritedRBAC(ctx context.Context, name string) (string, error) {
	if s.IsInAgentConfiguration(name) {
		approval, err := s.index.Approval(ctx, name)
		if err != nil || approval.Match == nil {
			return "", err
		}
		return approval.Match.RBACValues, nil
	}

	ctx, cancel := context.WithTimeout(ctx, joinInspectionTimeout)
	defer cancel()
	account, _, err := s.opts.BuiltIn.Describe(ctx, name)
	if account == nil {
		return "", nil // InheritedSettings decides whether an agent may join without the settings.
	}
	var profile *accessProfile
	if err == nil {
		profile, err = inspectAccess(ctx, s.opts.BuiltIn, account)
	}
	if err != nil {
		s.opts.Log.Warn("cannot read the access of a built-in account; its agent gets the default RBAC level",
			"account", name, "error", err)
		// The plan reports what this guess adds or lacks. The default namespace may not exist.
		unknown := inspect.Contents{MissingNamespaces: without([]string{account.GetDefaultNamespace()},
			account.GetNamespaces())}
		if profile, err = newAccessProfile(account, unknown, nil); err != nil {
			return "", err
		}
	}
	return profile.values(false).String(), nil
}

func inspectAccess(ctx context.Context, owner Owner, account *linkv1.Account) (*accessProfile, error) {
	contents, err := owner.Contents(ctx, account)
	if err != nil {
		return nil, err
	}
	profile, err := newAccessProfile(account, contents, nil)
	if err != nil {
		return nil, err
	}
	return profile, profile.limitTo(ctx, newOwnerAccess(owner, account.GetName()))
}
