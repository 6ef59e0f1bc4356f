package decision

import (
	"fmt"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/builtin"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/inherit"
	"github.com/fairlead/fairlead/internal/permission"
	"github.com/fairlead/fairlead/internal/shell"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file decides whether a declaration may use the name of a built-in account, and with which permissions.

// replacement is what a declaration of any source asks of a built-in account's name.
type replacement struct {
	permissions permission.Set
	// granted lists the permissions that the account may have regardless of the built-in account.
	granted []permission.Set
	// isUpdate is true if the declaration changes an account without moving it between owners.
	isUpdate bool
	// isMigration is true if a user asked to move the account to an agent.
	isMigration bool
	approval    builtin.Approval
}

// describeReplacement needs Name.Lookup.
func (d *decider) describeReplacement() replacement {
	r := replacement{permissions: d.declaration.Permissions, approval: d.name.Lookup.BuiltIn.Approval}
	switch d.declaration.Source {
	case FromAgent:
		r.addAccount(d.stored())
		r.addDeclaration(d.accepted.Account.Declaration, d.name.Lookup)
		r.isUpdate = r.isUpdate && !d.isTakeover()
		r.isMigration = d.isMigration()
	case FromRegistry:
		r.addAccount(d.stored())
		r.addDeclaration(d.stored(), d.name.Lookup)
	case FromJoin:
		r.addAccount(d.stored())
	case FromApproval:
		r.approval = d.declaration.Approval
		if d.stored() != nil { // The reservation applies to the stored declaration immediately.
			r.permissions = permission.FromAccount(d.stored())
		}
	case FromUser:
		if current := d.declaration.Replaces; current != nil {
			r.isUpdate = true
			r.isMigration = current.IsMigrated
			r.granted = []permission.Set{current.Permissions}
		}
	case FromArmory, FromBuiltIn:
		r.isMigration = true
	}
	return r
}

// addAccount lets the account keep the permissions that it has. stored may be nil.
func (r *replacement) addAccount(stored *linkv1.Account) {
	if stored != nil {
		r.isUpdate = true
		r.granted = append(r.granted, permission.FromAccount(stored))
	}
}

func (r *replacement) addDeclaration(declared *linkv1.Account, lookup *Lookup) {
	r.permissions = permission.FromAccount(declared)
	if hasMigratedDefinition(declared, lookup) {
		r.isMigration = true
		r.granted = append(r.granted, lookup.Definition.Permissions)
	}
}

func hasMigratedDefinition(declared *linkv1.Account, lookup *Lookup) bool {
	return isDynamic(declared) && lookup.Definition != nil && lookup.Definition.IsMigrated
}

// isMigration reports whether an agent's account comes from an adoption or from the Armory Scale Agent.
func (d *decider) isMigration() bool {
	if hasMigratedDefinition(d.declaration.Account, d.name.Lookup) {
		return true
	}
	return d.isNew() && d.name.Lookup.IsServedByArmory
}

// isTakeover reports whether an agent's configuration would replace a dynamic account.
func (d *decider) isTakeover() bool { return isDynamic(d.stored()) && !d.declaresDynamic() }

// checkBuiltIn decides on a name that conflicts with a built-in account.
func checkBuiltIn(d *decider) *Verdict {
	name, conflict, r := d.declaration.Name, d.name.Lookup.BuiltIn, d.describeReplacement()
	if len(conflict.Accounts) == 0 {
		return nil
	}
	if r.isMigration && conflict.IsOnlyCached {
		return nil // Cached rows show no permissions, so the migrated definition is the only record of them.
	}

	replaced := conflict.ReplaceableBy(name)
	isOwner := r.isUpdate && r.approval.IsReserved()
	if !isOwner && len(replaced) == 0 {
		return reject(RuleBuiltInName, "name: %q is already used by %s; choose another name", name,
			conflict.Accounts[0])
	}
	if !isOwner && !r.isMigration && !r.approval.OutlivesAccount() {
		return d.awaitApproval(replaced[0])
	}
	if !isOwner && r.approval.ApprovesAnyPermissions() {
		return nil
	}
	return d.checkPermissions(r, replaced)
}

// awaitApproval returns the verdict on a replacement that no user has requested yet.
func (d *decider) awaitApproval(replaced builtin.Account) *Verdict {
	name := d.declaration.Name
	verdict := reject(RuleBuiltInName, `name: %q is already used by %s; an operator can move it with "fairlead adopt" or "%s"`,
		name, replaced, approvalCommand(name))
	if d.declaration.Source != FromAgent || !d.needsHandover() {
		return verdict
	}
	if d.identity.isTeam() {
		return verdict // No team can put its agent into an operator's plan.
	}
	return waitFor(name, d.changedSettings(builtin.Handover{}))
}

func (d *decider) checkPermissions(r replacement, replaced []builtin.Account) *Verdict {
	name := d.declaration.Name
	for _, a := range replaced {
		limits := slices.Concat([]permission.Set{a.Permissions, r.approval.StatedPermissions()}, r.granted)
		excess := r.permissions.DescribeExcess(limits...)
		if excess == "" {
			continue
		}

		verdict := reject(RulePermissions, `permissions: account %q would grant %s, which the built-in account that it replaces `+
			`is not known to grant; restrict the account, or ask an operator to run "%s" with --read and --write, `+
			`or with --unrestricted`, name, excess, approvalCommand(name))
		if d.declaration.Source == FromAgent && d.needsHandover() {
			verdict.Outcome = Waiting
			verdict.Blockers = []string{inherit.Permissions}
		}
		return verdict
	}
	return nil
}

func approvalCommand(name string) string {
	return fmt.Sprintf("fairlead account allow-replacement %s", shell.Quote(name))
}

// checkReplaceable rejects an approval that could have no effect, or that would skip the comparison.
func checkReplaceable(d *decider) *Verdict {
	name, conflict := d.declaration.Name, d.name.Lookup.BuiltIn
	if len(conflict.Accounts) == 0 {
		return reject(RuleBuiltInName, "no built-in account is named %q; check the name, and that Clouddriver runs with a "+
			"current plugin", name)
	}
	if len(conflict.ReplaceableBy(name)) == 0 {
		return rejectIrreplaceable(name, conflict.Accounts[0])
	}
	if d.name.Account != nil && !conflict.Approval.IsReserved() {
		return reject(RuleBuiltInName, "an agent declared %q before Clouddriver reported the built-in account; check that "+
			"Clouddriver is running, and try again in a few seconds", name)
	}
	return nil
}

func rejectIrreplaceable(name string, found builtin.Account) *Verdict {
	if !found.IsKubernetes() {
		return reject(RuleBuiltInName, "%s cannot be replaced, because agents serve only Kubernetes accounts", found)
	}
	return reject(RuleBuiltInName, `name: %q must match %s exactly; run "%s"`, name, found, approvalCommand(found.Name))
}

// planStorage completes the verdict on an account that all rules have accepted.
func planStorage(d *decider) *Verdict {
	r, isNew := d.describeReplacement(), d.name.Account == nil
	d.accepted.IsChanged = d.accepted.Account != nil
	d.accepted.PausesCaching = isNew && d.name.Lookup.IsServedByArmory

	needsReservation := isNew || !d.name.IsReserved
	isLeftOver := isNew && r.approval.IsReserved() && !r.approval.OutlivesAccount()
	if r.isMigration && needsReservation {
		d.accepted.Reservation = ReserveAsMigrated
	} else if isLeftOver {
		d.accepted.Reservation = DeleteReservation
	}
	return nil
}
