package decision

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/builtin"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/inherit"
	"github.com/fairlead/fairlead/internal/shell"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file lets an agent wait for the handover of a built-in account, and gives it that account's settings.

// entersConfiguration reports whether the account would be new in an agent's configuration.
func (d *decider) entersConfiguration() bool {
	if d.declaresDynamic() {
		return false
	}
	return d.name.Account == nil || d.isTakeover()
}

func (d *decider) replacesBuiltIn() bool {
	return len(d.name.Lookup.BuiltIn.ReplaceableBy(d.declaration.Name)) > 0
}

// needsHandover reports whether an agent's declaration must be compared with a built-in account. An account that was
// returned without an approval resumes as it was.
func (d *decider) needsHandover() bool {
	if !d.entersConfiguration() || !d.replacesBuiltIn() || d.isMigration() {
		return false
	}
	return !d.name.Lookup.BuiltIn.Approval.IsReturned()
}

// inheritedSettings returns the values of the settings that the agent leaves unset, or nil if there are none.
func (d *decider) inheritedSettings() (*linkv1.Account, *Verdict) {
	if d.declaresDynamic() {
		return nil, nil
	}
	remembered := d.declaration.Account.GetInherited()
	if !d.entersConfiguration() {
		return cmp.Or(d.stored().GetInherited(), remembered), nil
	}
	if d.name.Lookup == nil {
		return nil, undecided(NeedsLookup)
	}
	canInherit := len(d.declaration.Account.GetUnsetSettings()) > 0
	if !canInherit || !d.needsHandover() {
		return remembered, nil
	}
	return cmp.Or(d.builtInSettings(d.name.Lookup.BuiltIn.Approval.Handover), remembered), nil
}

// withOfferedSettings adds the inherited settings to the verdict on a waiting agent.
func (d *decider) withOfferedSettings(verdict Verdict) Verdict {
	if verdict.Outcome != Waiting || d.accepted.Account == nil {
		return verdict
	}
	offered := proto.CloneOf(d.accepted.Account.Declaration.GetInherited())
	if offered != nil && offered.GetDefaultNamespace() == "" { // The agent may know it from an earlier handover.
		offered.DefaultNamespace = d.declaration.Account.GetInherited().GetDefaultNamespace()
	}
	verdict.Inherited = offered
	return verdict
}

// builtInSettings returns nil if the settings are unknown. Only a comparison can find the default namespace.
func (d *decider) builtInSettings(h builtin.Handover) *linkv1.Account {
	if d.name.Lookup.Settings == nil {
		return nil
	}
	settings := proto.CloneOf(d.name.Lookup.Settings)
	settings.DefaultNamespace = ""
	if h.Match != nil {
		settings.DefaultNamespace = h.Match.DefaultNamespace
	}
	return settings
}

// checkHandover keeps an agent waiting until it has matched the built-in account. A dynamic account never waits here,
// because it is compared before it is stored.
func checkHandover(d *decider) *Verdict {
	name, approval := d.declaration.Name, d.name.Lookup.BuiltIn.Approval
	if !d.replacesBuiltIn() {
		return nil
	}
	if d.needsHandover() {
		return d.checkMatch(approval.Handover)
	}

	replacesConfiguration := d.declaresDynamic() && d.name.Account != nil && !isDynamic(d.stored())
	if replacesConfiguration && approval.Match != nil {
		return reject(RuleHandover, "an agent's configuration has replaced dynamic account %q; remove the dynamic account", name)
	}
	isResumed := d.entersConfiguration() && !d.isMigration()
	if isResumed && d.name.Lookup.Definition != nil { // The reservation of a dynamic account admits no other agent.
		return reject(RuleHandover, `name: %q is already used by a dynamic account; move the account with "fairlead adopt"`, name)
	}
	return nil
}

// checkMatch compares the cluster and the settings again, because either account can have changed since the comparison.
func (d *decider) checkMatch(h builtin.Handover) *Verdict {
	name := d.declaration.Name
	blockers := slices.Concat(h.Blockers, d.changedSettings(h))
	if d.name.Lookup.Settings == nil && !slices.Contains(h.Approved, builtin.Unchecked) {
		blockers = append(blockers, builtin.Unchecked)
	}
	if h.Match != nil && !h.Match.IncludesCluster(d.accepted.Account.Declaration.GetCluster()) {
		blockers = append(blockers, "cluster")
	}
	if len(blockers) > 0 {
		return waitFor(name, blockers)
	}

	if h.Match == nil || !slices.Contains(h.Match.Identities, d.identity.Subject) {
		return &Verdict{Outcome: Waiting, Rule: RuleHandover, Reason: fmt.Sprintf(
			`the agent is being compared with built-in account %q; run "%s" to see the result`, name, planCommand(name))}
	}
	return nil
}

// changedSettings returns the names of the settings in which the account must not differ, but does.
func (d *decider) changedSettings(h builtin.Handover) (names []string) {
	settings := d.builtInSettings(h)
	if settings == nil {
		return nil
	}
	for _, change := range inherit.Changes(settings, d.accepted.Account.Declaration) {
		if change.AffectsPipelines() && !slices.Contains(h.Approved, change.Setting) {
			names = append(names, change.Setting)
		}
	}
	return names
}

// waitFor returns the verdict on an agent that waits for a user. blockers lists the known differences.
func waitFor(name string, blockers []string) *Verdict {
	blockers = slices.Compact(slices.Sorted(slices.Values(blockers)))
	verdict := &Verdict{Outcome: Waiting, Rule: RuleHandover, Blockers: blockers}
	if len(blockers) == 0 {
		verdict.Reason = fmt.Sprintf(`built-in account %q serves the name until it is moved; run "%s" to see the plan`,
			name, planCommand(name))
		return verdict
	}
	verdict.Reason = fmt.Sprintf(`the agent does not match built-in account %q (%s); run "%s" to see the differences`,
		name, strings.Join(blockers, ", "), planCommand(name))
	return verdict
}

func planCommand(name string) string { return "fairlead adopt --accounts " + shell.Quote(name) }

// requireComparison lets a user's own definition replace a built-in account only after the caller has compared them.
func requireComparison(d *decider) *Verdict {
	if d.name.Account != nil || d.describeReplacement().isMigration || !d.replacesBuiltIn() {
		return nil
	}
	return &Verdict{Outcome: Waiting, Rule: RuleHandover,
		Reason: fmt.Sprintf("the definition has not been compared with built-in account %q", d.declaration.Name)}
}
