package doctor

import (
	"context"
	"maps"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/base/problem"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

func returnChecks() []check {
	return []check{
		{"accounts-returned", "no move back to the built-in provider is overdue", accountsSkipReason, checkReturns},
	}
}

func checkReturns(_ context.Context, env *checkInput) (findings []Finding) {
	for _, phase := range slices.Sorted(maps.Keys(env.DelayedReturns)) {
		names := env.DelayedReturns[phase]
		subject := "the move of " + summarizeNames(names) + " back to the built-in provider"
		f := Finding{Level: Warning, Code: reasoncode.Stalled, Accounts: problem.NewAccountList(names...),
			Text: subject + " is still " + string(phase),
			Fix:  `check the database, and search the bridge's log for "moving an account back is delayed"`}
		if phase == store.PhaseSwitching {
			f.Text = "Clouddriver has not confirmed " + subject + ", so deployments may fail"
			f.Fix = "check that every Clouddriver is running, and search its log for the account"
		}
		if phase == store.PhaseSweeping {
			f.Text = "no poll has cached " + summarizeNames(names) + " since the move back to the built-in " +
				"provider, so the views are outdated"
			f.Fix = "check that Clouddriver can read the cluster, and search the log of the replicas that cache " +
				"for the account"
		}
		findings = append(findings, f)
	}
	return findings
}
