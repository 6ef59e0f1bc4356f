package identity

import (
	"cmp"
	"fmt"

	"github.com/fairlead/fairlead/internal/glob"
)

// Role is a user's permission level.
type Role string

// The roles of users.
const (
	// RoleTeamViewer is like RoleViewer, but sees only its own accounts.
	RoleTeamViewer Role = "team-viewer"
	// RoleTeamManager is like RoleAccountManager, but sees only its own accounts.
	RoleTeamManager Role = "team-manager"
	// RoleViewer has read-only access.
	RoleViewer Role = "viewer"
	// RoleAccountManager can also change the accounts that match its patterns, and manage tokens for them.
	RoleAccountManager Role = "account-manager"
	// RoleOperator has full access.
	RoleOperator Role = "operator"
	// rolePlugin is the role of the token that is associated with a plugin certificate. No user has this role, and the
	// token's secret is never revealed.
	rolePlugin Role = "plugin"
)

// RoleNames lists the user roles for error messages.
const RoleNames = "viewer, account-manager, operator, team-viewer, team-manager"

func (r Role) isValid() bool { return !r.IsLimited() || r == RoleTeamViewer || r == RoleTeamManager }

// IsLimited reports whether the role sees only some accounts. That includes every unknown role.
func (r Role) IsLimited() bool {
	return r != RoleViewer && r != RoleAccountManager && r != RoleOperator
}

// IsManager reports whether the role can change the accounts that match its patterns, and no others.
func (r Role) IsManager() bool { return r == RoleAccountManager || r == RoleTeamManager }

// combineRoles returns the role that has the permissions of both roles.
func combineRoles(a, b Role) Role {
	isManager, isLimited := a.IsManager() || b.IsManager(), a.IsLimited() && b.IsLimited()
	switch {
	case a == "" || b == "":
		return cmp.Or(a, b)
	case a == RoleOperator || b == RoleOperator:
		return RoleOperator
	case isManager && isLimited:
		return RoleTeamManager
	case isManager:
		return RoleAccountManager
	case isLimited:
		return RoleTeamViewer
	}
	return RoleViewer
}

// validateAccounts returns an error if patterns do not fit the role. The empty role is that of an agent.
func (r Role) validateAccounts(patterns []string) error {
	switch {
	case r != "" && !r.isValid():
		return fmt.Errorf("role: invalid value %q: must be one of %s", r, RoleNames)
	case r != RoleViewer && r != RoleOperator:
		return glob.ValidateAccountPatterns(patterns)
	case len(patterns) > 0:
		return fmt.Errorf("accounts: must be omitted for the %s role, which applies to all accounts; "+
			"to limit a user to some accounts, use the team-viewer or team-manager role", r)
	}
	return nil
}

// CanManage reports whether the user may change an account.
func (i Identity) CanManage(account string) bool {
	return i.Role == RoleOperator || i.Role.IsManager() && i.Allows(account)
}

// CanGrant reports whether the user may grant others access to patterns. Each pattern must be contained in one of the
// user's own patterns.
func (i Identity) CanGrant(patterns []string) bool {
	if i.Role == RoleOperator {
		return true
	}
	if !i.Role.IsManager() || len(patterns) == 0 {
		return false
	}
	for _, p := range patterns {
		// Check that one of the user's patterns covers every name that p covers. To do so, match p as if it were an
		// account name. A "*" in p then matches only a wildcard in the user's pattern.
		if !i.Allows(p) {
			return false
		}
	}
	return true
}

// IsPluginRole reports whether a token with this role belongs to a plugin certificate.
func IsPluginRole(role string) bool { return Role(role) == rolePlugin }
