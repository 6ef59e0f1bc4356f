package accountsapi

import (
	"fmt"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/english"
	"github.com/fairlead/fairlead/internal/shell"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

const inheritedLimitsAdvice = " Uninstall the agent first. If it restarts, it adds the account again without its " +
	"inherited permissions and namespaces."

func builtInEffect(account string, hasBuiltIn, hasReport bool) *adminv1.RemovalEffect {
	effect := &adminv1.RemovalEffect{Name: account}
	switch {
	case hasBuiltIn:
		effect.Code = "returns"
		effect.Description = "The built-in account with this name takes over, and pipelines deploy through it."
		effect.Fix = "To decommission the cluster, also delete that account in Clouddriver."
	case hasReport:
		effect.Code = "none"
		effect.Description = "No built-in account takes over, so the account and its resources leave Spinnaker."
		effect.Fix = "Update the pipelines that deploy to the account."
	default:
		effect.Code = "unknown"
		effect.Description = "Clouddriver has not reported its built-in accounts, so it is unknown whether one takes over."
		effect.Fix = `Run "fairlead doctor" to check Clouddriver's plugin.`
	}
	return effect
}

// groupEffect returns the most severe effect on a group. selectorErr is why its selectors do not fit the remaining
// members, or nil.
func groupEffect(spec *groupspec.Spec, account string, remaining int, selectorErr error) *adminv1.RemovalEffect {
	effect := &adminv1.RemovalEffect{Name: spec.Name}
	quoted := shell.Quote(spec.Name)
	settings := settingsThatName(spec, account)
	switch {
	case remaining == 0:
		effect.Code = "empty"
		effect.Description = fmt.Sprintf("Group %s has no members left, so pipelines cannot deploy to it.", spec.Name)
		effect.Fix = fmt.Sprintf(`Add a member, or run "fairlead group delete %s".`, quoted)
	case selectorErr != nil:
		effect.Code = "blocked"
		effect.Description = fmt.Sprintf("Every rollout of group %s fails: %v.", spec.Name, selectorErr)
		effect.Fix = fmt.Sprintf(`Run "fairlead group edit %s".`, quoted)
	case len(settings) > 0:
		effect.Code = "named"
		effect.Description = fmt.Sprintf("Group %s keeps %s, and still names the account in %s.", spec.Name,
			english.Pluralize(remaining, "member"), strings.Join(settings, ", "))
		effect.Fix = fmt.Sprintf(`Remove the name with "fairlead group edit %s".`, quoted)
	default:
		effect.Code = "shrinks"
		effect.Description = fmt.Sprintf("Group %s keeps %s, and no longer deploys to this cluster.", spec.Name,
			english.Pluralize(remaining, "member"))
		effect.Fix = fmt.Sprintf(`Check the new waves with "fairlead group show %s".`, quoted)
	}
	return effect
}

func settingsThatName(spec *groupspec.Spec, account string) (paths []string) {
	if slices.Contains(spec.Accounts, account) {
		paths = append(paths, "accounts")
	}
	for i, wave := range spec.Waves {
		if wave.Selector != nil && slices.Contains(wave.Selector.Accounts, account) {
			paths = append(paths, fmt.Sprintf("waves[%d]", i))
		}
	}
	for i, override := range spec.Overrides {
		if slices.Contains(override.Accounts, account) {
			paths = append(paths, fmt.Sprintf("overrides[%d]", i))
		}
	}
	return paths
}

func tokenEffect(token store.Token, coversOthers bool) *adminv1.RemovalEffect {
	const maxListedPatterns = 3
	subject := fmt.Sprintf("Token %s (%s)", token.ID, english.List(token.AccountPatterns, maxListedPatterns))
	if coversOthers {
		return &adminv1.RemovalEffect{
			Name:        token.ID,
			Code:        "shared",
			Description: subject + " stays valid for this name, and also covers other accounts.",
			Fix:         "Replace the token if someone who has it must lose access.",
		}
	}
	return &adminv1.RemovalEffect{
		Name:        token.ID,
		Code:        "unused",
		Description: subject + " stays valid, and covers no other account.",
		Fix:         fmt.Sprintf(`Unless you need it for new accounts, run "fairlead token revoke %s".`, token.ID),
	}
}
