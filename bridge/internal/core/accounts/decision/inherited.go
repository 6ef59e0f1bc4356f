package decision

import (
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/inherit"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/namespaces"
	"github.com/fairlead/fairlead/internal/inheritance"
	"github.com/fairlead/fairlead/internal/permission"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file protects the limits that an account has inherited, and that its agent's configuration therefore lacks.

// HasInheritedLimits reports whether an account limits its users or namespaces with inherited settings.
func HasInheritedLimits(stored *linkv1.Account) bool {
	return inheritsPermissions(stored) || inheritsNamespaces(stored)
}

func inheritsPermissions(a *linkv1.Account) bool {
	return inherits(a, inherit.Permissions) && !permission.FromAccount(a).Unrestricted
}

func inheritsNamespaces(a *linkv1.Account) bool {
	return inherits(a, "namespaces") && namespaces.IsLimited(a)
}

func inherits(a *linkv1.Account, setting string) bool {
	return a.GetInherited() != nil && inheritance.IsInheritable(a, setting)
}

// checkInheritedLimits rejects an agent that cannot inherit, such as one that was downgraded, if it would lift a limit.
func checkInheritedLimits(d *decider) *Verdict {
	stored, declared := d.stored(), d.declaration.Account
	if d.declaresDynamic() || len(declared.GetUnsetSettings()) > 0 {
		return nil
	}

	var lost []string
	if inheritsPermissions(stored) && permission.FromAccount(declared).Unrestricted {
		lost = append(lost, inherit.Permissions)
	}
	if inheritsNamespaces(stored) && !namespaces.IsLimited(declared) {
		lost = append(lost, "namespaces")
	}
	if len(lost) == 0 {
		return nil
	}
	return reject(RuleInheritance, "account %q has inherited its %s, but this agent cannot inherit settings; "+
		"upgrade the agent, or set them in its configuration", d.declaration.Name, strings.Join(lost, " and "))
}
