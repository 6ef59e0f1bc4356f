package doctor

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/admin/accounthealth"
	"github.com/fairlead/fairlead/bridge/internal/base/problem"
	"github.com/fairlead/fairlead/bridge/internal/core/cache/polls"
	"github.com/fairlead/fairlead/internal/cachefields"
	"github.com/fairlead/fairlead/internal/permission"
	"github.com/fairlead/fairlead/internal/reasoncode"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// CALockoutAdvice is the first thing to check for a disconnected agent during a CA rotation.
const CALockoutAdvice = `a CA rotation is in progress, and an agent without the new pin cannot connect, so ` +
	`give the agent the active pin from "fairlead ca show", or run "fairlead ca rollback"`

const showAdvice = "see the account's details for the cause and the fix"

const freezeAdvice = `wait for the freeze to expire, or lift it with "fairlead unfreeze PATTERN"`

const (
	// agentRestartTimeout is how long an account may be disconnected before that is a problem.
	agentRestartTimeout = 30 * time.Second
	// minOutageAccounts is the size from which a fleet without any agent suggests a fault on the bridges' side.
	minOutageAccounts = 3
	// maxCausesPerCode limits the findings with one reason code, so that a common cause cannot hide a rare one.
	maxCausesPerCode = 10
)

// AccountsStatus holds the accounts with their findings, or the reason why they cannot be listed.
type AccountsStatus struct {
	List  []*adminv1.Account
	Error string
	// Declarations holds the stored declarations of the accounts in List, or nil for an account without one.
	Declarations []*linkv1.Account
	// PollProblems lists the failed, denied and missing polls in polling mode.
	PollProblems []polls.Problem
	// ByCacheFields lists the connected accounts by their agent's setting.
	ByCacheFields map[cachefields.Mode][]string
	Permissions   map[string]permission.Set
	// UsesFiat is nil if no plugin has reported whether Clouddriver uses Fiat.
	UsesFiat *bool
}

func accountChecks() []check {
	return []check{
		{accounthealth.CheckWork, "all accounts are connected and healthy", func(env *checkInput) string {
			if env.Accounts == nil {
				return requiresBridge
			}
			return ""
		}, checkAccounts},
		outcomeCheck("accounts-cached", "no agent reports resources that do not reach the cache"),
		outcomeCheck(accounthealth.CheckWritable, "no account's last change was blocked by a fault of its cluster"),
		{"accounts-permissions", "the permissions of every account allow some role to deploy", accountsSkipReason,
			checkPermissions},
		{"accounts-moved", "no account has moved to another cluster without approval", accountsSkipReason,
			checkClusterMoves},
	}
}

// outcomeCheck returns a check whose findings the accounts carry.
func outcomeCheck(name, successMessage string) check {
	return check{name, successMessage, accountsSkipReason, func(_ context.Context, env *checkInput) []Finding {
		var causes accountCauses
		for _, a := range env.Accounts.List {
			for _, f := range carriedFindings(a, name) {
				causes.add(a.GetName(), f)
			}
		}
		return causes.findings()
	}}
}

// carriedFindings returns an account's findings of one check.
func carriedFindings(a *adminv1.Account, check string) (findings []Finding) {
	for _, carried := range a.GetFindings() {
		if carried.GetCheck() != check {
			continue
		}
		f := problem.FromProto(carried)
		f.Text = accountsPlaceholder + ": " + f.Text
		findings = append(findings, f)
	}
	return findings
}

// isDegradedByOutcome reports whether one of the account's carried findings describes its problem.
func isDegradedByOutcome(a *adminv1.Account) bool {
	describesProblem := func(f *adminv1.Finding) bool {
		return accounthealth.IsOutcome(f) && f.GetText() == a.GetProblem()
	}
	isDegraded := accounthealth.ForAccount(a) == accounthealth.Degraded
	return isDegraded && slices.ContainsFunc(a.GetFindings(), describesProblem)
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

func checkAccounts(_ context.Context, env *checkInput) (findings []Finding) {
	switch {
	case env.Accounts.Error != "": // The checks of the bridge's startup and its database name the cause.
		findings = noteFinding(reasoncode.Unknown, "the accounts were not checked: "+env.Accounts.Error,
			`resolve any database findings, or wait for the bridge to start, and run "fairlead doctor" again`)
	case len(env.Accounts.List) == 0:
		findings = noteFinding(reasoncode.Missing, "there are no accounts yet", accounthealth.NoAccountsAdvice)
	}
	for _, p := range env.Accounts.PollProblems {
		findings = append(findings, errorFinding(p.Code, p.Text, p.Fix)...)
	}
	isOutage := len(env.Accounts.List) >= minOutageAccounts && !slices.ContainsFunc(env.Accounts.List,
		func(a *adminv1.Account) bool { return accounthealth.ForAccount(a) != accounthealth.Disconnected })
	var causes accountCauses
	for _, a := range env.Accounts.List {
		for _, f := range accountFindings(a, env.Now) {
			if isOutage && f.IsProblem() {
				f.Level = Fault
			}
			causes.add(a.GetName(), f)
		}
	}
	return append(findings, causes.findings()...)
}

// accountFindings returns the findings of one account. In their texts, namesPlaceholder stands for its name.
func accountFindings(a *adminv1.Account, now time.Time) (findings []Finding) {
	health, code := accounthealth.ForAccount(a), reasoncode.Code(a.GetProblemCode())
	switch {
	case code.IsPollFailure(): // PollProblems covers these accounts.
	case isDegradedByOutcome(a):
	case health.NeedsAttention():
		findings = []Finding{describeAccountProblem(a, now)}
	case len(a.GetListFailures()) > 0: // A Role may omit kinds on purpose.
		var resources []string
		for _, f := range a.GetListFailures() {
			resources = append(resources, accounthealth.DescribeResources(f.GetKind(), f.GetNamespace()))
		}
		findings = noteFinding(reasoncode.ListFailed, accountsPlaceholder+" cannot list or watch "+
			summarizeNames(resources)+", so Spinnaker does not show these resources", showAdvice)
	}
	findings = append(findings, carriedFindings(a, accounthealth.CheckWork)...)
	if a.GetFreeze() != nil {
		findings = append(findings,
			noteFinding(reasoncode.Frozen, "a freeze rejects changes to "+namesPlaceholder, freezeAdvice)...)
	}
	if a.GetState() == "paused" {
		findings = append(findings,
			noteFinding(reasoncode.Paused, "caching is paused for "+namesPlaceholder, showAdvice)...)
	}
	return findings
}

// describeAccountProblem returns why an account needs attention. An account without an agent is only a warning, because
// in a large fleet some cluster is always offline.
func describeAccountProblem(a *adminv1.Account, now time.Time) Finding {
	code := reasoncode.Code(a.GetProblemCode())
	f := Finding{Level: Fault, Code: reasoncode.Degraded, ProblemCode: code, Fix: cmp.Or(accountFix(a), showAdvice),
		Text: accountsPlaceholder + ": " + cmp.Or(a.GetProblem(), "its state is "+a.GetState())}
	switch {
	case accounthealth.IsWaiting(a):
		f.Level = Warning
		f.Code = code
		f.Text = "the built-in provider still serves " + namesPlaceholder + ", for which an agent is waiting"
		f.Fix = accounthealth.WaitingAdvice
	case a.GetState() == "refused" && code == reasoncode.DeclarationRejected:
		f.Level, f.Code = Warning, code
		f.Text = "the bridge rejected an agent's declaration of " + namesPlaceholder +
			", so that agent gets no deployments: " + a.GetProblem()
	case accounthealth.ForAccount(a) == accounthealth.Disconnected:
		f.Level, f.Code = Warning, reasoncode.Disconnected
		if findings := a.GetFindings(); len(findings) > 0 { // The account's problem can predate the disconnection.
			f.ProblemCode, f.Fix = reasoncode.Code(findings[0].GetReasonCode()), findings[0].GetFix()
		}
		switch f.Text = "no agent is connected for " + namesPlaceholder + ", so deployments fail"; {
		case hasUnusableAgent(a):
			f.Text = "deployments to " + accountsPlaceholder + " fail: " + a.GetProblem()
		case a.GetProblem() == "":
			f.Text += " and Spinnaker shows the last known state"
		case f.ProblemCode == code:
			f.Text += ": " + a.GetProblem()
		default:
			f.Text += ", and the last known problem was: " + a.GetProblem()
		}
		// A dynamic account is not stale while it is being assigned, and gets a problem if that takes too long.
		isBeingAssigned := code == "" && a.GetState() != "stale"
		mayBeRestarting := now.Sub(a.GetSince().AsTime()) < agentRestartTimeout && !hasUnusableAgent(a)
		f.IsNote = isBeingAssigned || mayBeRestarting
	}
	return f
}

// hasUnusableAgent reports whether an agent is connected for a disconnected account, but cannot or may not serve it.
func hasUnusableAgent(a *adminv1.Account) bool {
	if accounthealth.IsNotLoaded(a) {
		return true
	}
	code := reasoncode.Code(a.GetProblemCode())
	if code == reasoncode.DeclarationRejected {
		return true
	}
	return code == reasoncode.NoEligibleAgent && a.GetState() == "stale"
}

// accountFix returns the fix of the finding that matches an account's problem, or else that of its first fault.
func accountFix(a *adminv1.Account) (fix string) {
	for _, f := range a.GetFindings() {
		if f.GetReasonCode() == a.GetProblemCode() {
			return f.GetFix()
		}
		if Level(f.GetLevel()) == Fault {
			fix = cmp.Or(fix, f.GetFix())
		}
	}
	return fix
}
