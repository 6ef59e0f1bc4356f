package handover

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/inherit"
	"github.com/fairlead/fairlead/internal/inheritance"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const policyFix = "approve the difference, or remove the value from cache.policies in the bridge configuration"

// compareSettings adds the settings in which an agent's declaration differs from the other owner's account.
func (c *Comparison) compareSettings(owner Owner, account, declared *linkv1.Account) {
	for _, change := range inherit.Changes(account, declared) {
		c.addSetting(owner, change, declared)
	}
}

func (c *Comparison) addSetting(owner Owner, change inherit.Change, declared *linkv1.Account) {
	message := fmt.Sprintf("%s has %s, and the agent has %s", owner, cmp.Or(change.From, "the default"),
		cmp.Or(change.To, "the default"))
	if !change.AffectsPipelines() {
		c.warn("%s: %s", change.Setting, message)
		return
	}
	c.add(change.Setting, message, settingFix(change, declared))
}

func settingFix(change inherit.Change, declared *linkv1.Account) string {
	if comesFromPolicy(change, declared) {
		return policyFix
	}
	// With Roles, the chart sets namespaces even if the user does not, so removing them would not help.
	mayComeFromChart := change.Setting == "namespaces" && change.To != ""
	if mayComeFromChart && change.From == "" {
		return "remove namespaces from the agent's account, or approve the difference if the agent has only Roles"
	}
	if keys := overridingKeys(change, declared); len(keys) > 0 && !mayComeFromChart {
		return fmt.Sprintf("remove %s from the agent's account to inherit the value", strings.Join(keys, " or "))
	}
	if change.From == "" {
		return fmt.Sprintf("remove %s from the agent's account", change.Setting)
	}
	return fmt.Sprintf("set %s: %s in the agent's account", change.Setting, change.From)
}

// comesFromPolicy reports whether a caching policy has changed a value that the account inherits correctly.
func comesFromPolicy(change inherit.Change, declared *linkv1.Account) bool {
	policySettings := []string{"onlySpinnakerManaged", "cachingPolicies", "customResources"}
	if !slices.Contains(policySettings, change.Setting) || !inheritance.IsInheritable(declared, change.Setting) {
		return false
	}
	inherited := declared.GetInherited()
	return inherited != nil && inherit.Value(inherited, change.Setting) == change.From
}

// overridingKeys returns the keys of the agent configuration that keep an account from inheriting the wanted value.
func overridingKeys(change inherit.Change, declared *linkv1.Account) (keys []string) {
	inherited := declared.GetInherited()
	if inherited == nil || inherit.Value(inherited, change.Setting) != change.From {
		return nil
	}
	for _, name := range []string{change.Setting, inheritance.Alternative(change.Setting)} {
		if name != "" && !slices.Contains(declared.GetUnsetSettings(), name) {
			keys = append(keys, inheritance.Keys(name)...)
		}
	}
	return keys
}

// inherited returns the settings that a waiting agent gets at the move, or nil.
func (p *comparer) inherited() *linkv1.Account {
	if !p.isBuiltIn || p.account == nil {
		return nil
	}
	settings := proto.CloneOf(p.account)
	settings.Cluster = nil
	return settings
}
