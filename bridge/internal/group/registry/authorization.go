package registry

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/internal/english"
	"github.com/fairlead/fairlead/internal/permission"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file checks a Spinnaker user against the members of a group. Spinnaker checks only the group itself, with
// cached permissions that can predate a member.

// Action is what a user does to a member.
type Action int

const (
	ActionRead Action = iota
	// ActionPlan is a read within an operation. As on a single account, an operation requires only WRITE.
	ActionPlan
	ActionWrite
)

func (a Action) permission() string {
	if a == ActionRead {
		return permission.Read
	}
	return permission.Write
}

// ErrRolesUnknown is a temporary denial: the plugin could not look up the user.
var ErrRolesUnknown = errors.New("the user's roles are unknown; check that Fiat is available and the user is logged in")

// Authorize returns an error unless the current permissions of all given members allow the caller's action.
func (d *Directory) Authorize(ctx context.Context, a Action, members ...string) error {
	caller := call.CallerOf(ctx)
	if caller.Access == nil {
		return nil
	}
	denied := slices.DeleteFunc(slices.Clone(members), func(member string) bool {
		account, found := d.Accounts.Find(ctx, member)
		return found && isAllowed(caller.Access, a, account.Declaration)
	})
	if len(denied) == 0 {
		return nil
	}
	user, target := cmp.Or(caller.User, "anonymous"), fmt.Sprintf("member account %q", denied[0])
	target = english.AndMore(target, len(denied)-1)
	if caller.Access.GetSource() == clouddriverv1.UserAccess_SOURCE_UNSPECIFIED {
		return fmt.Errorf("cannot check the %s permission of user %.253q on %s: %w", a.permission(), user, target,
			ErrRolesUnknown)
	}
	return fmt.Errorf("access denied: user %.253q has no %s permission on %s, and a group requires it on every member",
		user, a.permission(), target)
}

// AuthorizeRead is like Authorize, but lets anyone list the custom kinds. Clouddriver refreshes that list on any
// thread, and shares it among all users.
func (d *Directory) AuthorizeRead(ctx context.Context, a Action, op *linkv1.Operation,
	members ...string) error {
	if IsCustomKindList(op) {
		return nil
	}
	return d.Authorize(ctx, a, members...)
}

// IsCustomKindList reports whether op lists CustomResourceDefinitions.
func IsCustomKindList(op *linkv1.Operation) bool {
	kinds := op.GetList().GetKinds()
	return len(kinds) == 1 && kube.NormalizeKind(kinds[0]) == "customResourceDefinition"
}

// CanRead reports whether a user has the READ permission on an account. The permissions of a nil account, which has
// been removed, are unknown.
func CanRead(user *clouddriverv1.UserAccess, account *linkv1.Account) bool {
	if account == nil {
		return user.GetAdmin() || user.GetSource() == clouddriverv1.UserAccess_SOURCE_ACCOUNTS_HEADER
	}
	return isAllowed(user, ActionRead, account)
}

// CanWrite reports whether a user has the WRITE permission on an account.
func CanWrite(user *clouddriverv1.UserAccess, account *linkv1.Account) bool {
	return isAllowed(user, ActionWrite, account)
}

// isAllowed applies Spinnaker's rules to one account.
func isAllowed(user *clouddriverv1.UserAccess, a Action, account *linkv1.Account) bool {
	permissions := permission.FromAccount(account)
	if permissions.Unrestricted {
		return true
	}
	switch user.GetSource() {
	case clouddriverv1.UserAccess_SOURCE_FIAT:
		return user.GetAdmin() || permissions.Allows(a.permission(), user.GetRoles()...)
	case clouddriverv1.UserAccess_SOURCE_ACCOUNTS_HEADER:
		if a != ActionWrite || user.GetAccountsHeaderRemoved() {
			return true
		}
		return slices.ContainsFunc(user.GetAccounts(), func(name string) bool {
			return strings.EqualFold(name, account.GetName())
		})
	default:
		return false
	}
}
