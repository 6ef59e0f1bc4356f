package doctor

import (
	"context"
	"maps"
	"slices"

	"github.com/fairlead/fairlead/internal/permission"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// checkPermissions reports the accounts whose permissions lock out ordinary users. It cannot find a role without
// members, because neither the bridge nor Clouddriver knows all users.
func checkPermissions(_ context.Context, env *checkInput) []Finding {
	var causes accountCauses
	for _, name := range slices.Sorted(maps.Keys(env.Accounts.Permissions)) {
		f := Finding{Level: Warning, Code: reasoncode.PermissionDenied}
		switch p := env.Accounts.Permissions[name]; {
		case p.Unrestricted:
			continue
		case len(p.Roles[permission.Write]) == 0:
			f.Text = "no role has WRITE permission on " + accountsPlaceholder + ", so deployments are denied"
			f.Fix = "add a role to permissions.WRITE (for a read-only account, an administrator role)"
		case env.Accounts.UsesFiat != nil && !*env.Accounts.UsesFiat:
			f.Text = "Clouddriver does not use Fiat, so the permissions of " + accountsPlaceholder +
				" deny deployments by every user who did not get a WRITE role from Gate's login provider"
			f.Fix = "enable Fiat, or remove the permissions from the account (join it without --read and --write)"
		case len(p.Roles[permission.Read]) == 0:
			f.Text = "no role has READ permission on " + accountsPlaceholder +
				", so stages cannot check what they have deployed"
			f.Fix = "add the roles in permissions.WRITE to permissions.READ"
		default:
			continue
		}
		causes.add(name, f)
	}
	return causes.findings()
}
