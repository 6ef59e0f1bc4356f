package doctor

import (
	"context"
	"fmt"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/admin/accounthealth"
	"github.com/fairlead/fairlead/internal/permission"
	"github.com/fairlead/fairlead/internal/reasoncode"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const freezeAdvice = `wait for the freeze to expire, or lift it with "fairlead unfreeze PATTERN"`

const (
	// minOutageAccounts is the size from which a fleet without any agent suggests a fault on the bridges' side.
	minOutageAccounts = 3
	// maxCausesPerCode limits the findings with one reason code, so that a common cause cannot hide a rare one.
	maxCausesPerCode = 10
)

// AccountsStatus holds the accounts with their findings, or the reason why they cannot be listed.
type AccountsStatus struct {
	List  []Account
	Error string
	// Declarations holds the stored declarations of the accounts in List.
	Declarations []*linkv1.Account
	Permissions  map[string]permission.Set
	// Progress is nil if the accounts cannot be listed.
	Progress *accounthealth.Progress
	// UsesFiat is nil if no plugin has reported whether Clouddriver uses Fiat.
	UsesFiat *bool
}

// Account is the part of an accounthealth.Result that the checks aggregate.
type Account struct {
	Name     string
	Health   accounthealth.Health
	Findings []accounthealth.Finding
}

// NewAccount returns the health and the findings of an evaluated account.
func NewAccount(r *accounthealth.Result) Account {
	return Account{Name: r.Name, Health: r.Health, Findings: r.Findings()}
}

func accountChecks() []check {
	return []check{
		{accounthealth.CheckWork, "all accounts are connected and healthy", func(env *checkInput) string {
			if env.Accounts == nil {
				return requiresBridge
			}
			return ""
		}, checkAccounts},
		outcomeCheck(accounthealth.CheckCached, "no agent reports resources that do not reach the cache"),
		outcomeCheck(accounthealth.CheckWritable, "no account's last change was blocked by a fault of its cluster"),
		outcomeCheck(accounthealth.CheckMoving, "no account is waiting for a move or moving back"),
		{"accounts-permissions", "the permissions of every account allow some role to deploy", accountsSkipReason,
			checkPermissions},
		{"accounts-moved", "no account has moved to another cluster without approval", accountsSkipReason,
			checkClusterMoves},
	}
}

// outcomeCheck returns a check that only lists the findings of accounts.
func outcomeCheck(name, successMessage string) check {
	return check{name, successMessage, accountsSkipReason, func(_ context.Context, env *checkInput) []Finding {
		return aggregate(env.Accounts.List, name)
	}}
}

// aggregate returns the accounts' findings of one check, with one entry for each cause.
func aggregate(accounts []Account, check string) []Finding {
	var causes accountCauses
	for _, a := range accounts {
		for _, f := range a.Findings {
			if f.FleetCheck == check {
				f.Text = f.FleetText
				causes.add(a.Name, f.Finding)
			}
		}
	}
	return causes.findings()
}

func accountsSkipReason(env *checkInput) string {
	switch {
	case env.Accounts == nil:
		return requiresBridge
	case env.Accounts.Error != "":
		return "the accounts cannot be listed"
	}
	return ""
}

func checkAccounts(_ context.Context, env *checkInput) []Finding {
	accounts := env.Accounts.List
	switch {
	case env.Accounts.Error != "": // The checks of the bridge's startup and its database name the cause.
		return noteFinding(reasoncode.Unknown, "the accounts were not checked: "+env.Accounts.Error,
			`resolve any database findings, or wait for the bridge to start, and run "fairlead doctor" again`)
	case len(accounts) == 0:
		return noteFinding(reasoncode.Missing, "there are no accounts yet", accounthealth.NoAccountsAdvice)
	}

	findings := aggregate(accounts, accounthealth.CheckWork)
	if isOutage(accounts) && slices.ContainsFunc(findings, Finding.IsProblem) {
		findings = append(findings, Finding{Level: Fault, Code: reasoncode.Disconnected,
			Text:    fmt.Sprintf("all %d accounts are disconnected, so every deployment through an agent fails", len(accounts)),
			Fix:     "look for a common cause, such as the address, the load balancer or the certificate of the bridges",
			Command: "fairlead account list"})
	}
	return findings
}

// isOutage reports whether a whole fleet is without agents.
func isOutage(accounts []Account) bool {
	hasOtherHealth := func(a Account) bool { return a.Health != accounthealth.Disconnected }
	return len(accounts) >= minOutageAccounts && !slices.ContainsFunc(accounts, hasOtherHealth)
}
