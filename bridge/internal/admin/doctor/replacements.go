package doctor

import (
	"context"
	"fmt"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/builtin"
	"github.com/fairlead/fairlead/bridge/internal/migrate/handover"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// ReplacementsStatus lists the accounts and groups that have the name of a built-in account.
type ReplacementsStatus struct {
	List []builtin.Replacement
	// Comparisons is empty, or has an entry for each replacement. The entry is nil if there is nothing to compare.
	Comparisons []*handover.Comparison
	// IsKnown is false if no plugin has reported the built-in accounts.
	IsKnown bool
	Err     error
}

func replacementChecks() []check {
	return []check{{
		name:           "accounts-replaced",
		successMessage: "no account or group has the name of a built-in account",
		skipReason: func(env *checkInput) string {
			switch r := env.Replacements; {
			case r == nil:
				return requiresBridge
			case r.Err != nil:
				return r.Err.Error()
			case !r.IsKnown:
				return "no plugin has reported the built-in accounts, so Clouddriver may be starting, or its plugin may be outdated"
			}
			return ""
		},
		run: checkReplacements,
	}}
}

func checkReplacements(_ context.Context, env *checkInput) (findings []Finding) {
	names := map[Finding][]string{}
	for _, r := range env.Replacements.List {
		f := classifyReplacement(r)
		if names[f] == nil {
			findings = append(findings, f)
		}
		names[f] = append(names[f], r.Name)
	}
	for i, f := range findings {
		findings[i].Text += ": " + joinNames(names[f])
	}
	return append(findings, findDifferences(env.Replacements)...)
}

// findDifferences returns a finding for each way in which replacements differ from their built-in accounts.
func findDifferences(status *ReplacementsStatus) []Finding {
	var differences []handover.Difference
	names := map[handover.Difference][]string{}
	for i, c := range status.Comparisons {
		if c == nil {
			continue
		}
		for _, d := range c.Differences {
			if names[d] == nil && !d.IsApproved {
				differences = append(differences, d)
			}
			names[d] = append(names[d], status.List[i].Name)
		}
	}

	var findings []Finding
	for _, d := range differences {
		findings = append(findings, Finding{Level: Warning, Code: reasoncode.NotApproved,
			Text: fmt.Sprintf("moved account %s: %s: %s", joinNames(names[d]), d.Subject, d.Message),
			Fix: fmt.Sprintf(`%s. If this is intended, run `+
				`"fairlead account allow-replacement NAME --approve %s"`, d.Fix, d.Subject)})
	}
	return findings
}

func classifyReplacement(r builtin.Replacement) Finding {
	const fix = `if this is intended, delete the built-in account or run "fairlead account allow-replacement NAME", ` +
		`and otherwise move the account back with "fairlead account release NAME --yes"`
	switch {
	case r.IsAmbiguous:
		return Finding{Level: Warning, Code: reasoncode.NameConflict,
			Text: "names that a built-in account uses with another provider or in another case",
			Fix:  "rename one of the two, because Fiat cannot tell them apart"}
	case r.IsGroup:
		return Finding{Level: Warning, Code: reasoncode.NameConflict,
			Text: "groups that hide a built-in account",
			Fix:  "delete the built-in account, or create the group under another name and delete the old group"}
	case r.IsUnused:
		return Finding{Level: OK, Text: "built-in accounts that are allowed to move to an agent"}
	case r.IsWider && r.Reason != builtin.ReasonApproved:
		return Finding{Level: Warning, Code: reasoncode.NotApproved,
			Text: "accounts that moved to an agent with wider permissions", Fix: fix}
	case r.Reason == builtin.ReasonFirst || r.Reason == builtin.ReasonUpgrade:
		return Finding{Level: Warning, Code: reasoncode.NotApproved,
			Text: "accounts that moved to an agent without approval", Fix: fix}
	}
	return Finding{Level: OK, Text: "accounts that moved to an agent on request"}
}
