package accounts

import (
	"cmp"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/admin/accounthealth"
	"github.com/fairlead/fairlead/bridge/internal/base/problem"
	"github.com/fairlead/fairlead/internal/accessreport"
	"github.com/fairlead/fairlead/internal/english"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/shell"
	"github.com/fairlead/fairlead/internal/truncate"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// maxNamedItems and maxQuotedLength limit what a finding quotes from an agent's report.
const maxNamedItems, maxQuotedLength = 4, 600

// Findings returns the failed checks of the account's connection, namespaces and access. Their texts do not name the
// account. The result depends only on state that all bridges share.
func (a Account) Findings(now time.Time) []problem.Finding {
	if !a.IsConnected() && now.Sub(a.LastSeen) > stableSessionPeriod {
		return nil // The missing agent is the problem. The findings return with the agent.
	}
	return a.failedChecks(now)
}

// HasProblem reports whether the agent's report or a failed check degrades the account.
func (a Account) HasProblem(now time.Time) bool {
	return a.MayHaveStaleCache() || slices.ContainsFunc(a.failedChecks(now), accounthealth.IsDegrading)
}

// MayHaveStaleCache reports whether the agent has reported a fault in reading the cluster or in updating the cache.
func (a Account) MayHaveStaleCache() bool {
	if a.Facts.GetProblem() != "" || a.Facts.GetAccess().GetFailure() != "" {
		return true
	}
	return slices.ContainsFunc(a.Facts.GetCacheProblems(), func(p *linkv1.CacheProblem) bool {
		code := reasoncode.Code(p.GetReasonCode())
		return code == reasoncode.CacheLagging || code == reasoncode.CacheMismatch
	})
}

func (a Account) failedChecks(now time.Time) []problem.Finding {
	return slices.Concat(a.apiServerFindings(), a.namespaceFindings(), a.lostAccessFindings(),
		a.stabilityFindings(now), a.blockedChangeFindings())
}

func accountFault(code reasoncode.Code, text, fix string) problem.Finding {
	return problem.Finding{Check: accounthealth.CheckWork, Level: problem.Fault, Code: code,
		Text: truncate.Message(text, maxQuotedLength), Fix: fix}
}

func (a Account) apiServerFindings() []problem.Finding {
	access := a.Facts.GetAccess()
	if access.GetFailure() == "" || a.hasUnusableCluster() {
		return nil
	}
	code := cmp.Or(reasoncode.Parse(access.GetFailureCode()), reasoncode.Unknown)
	return []problem.Finding{accountFault(code, access.GetFailure(),
		"check the API server, its etcd, and any proxy or firewall between the agent and the API server")}
}

// hasUnusableCluster reports whether the account's problem already says that no request succeeds.
func (a Account) hasUnusableCluster() bool { return slices.Contains(a.unlistableNamespaces(), "") }

// unlistableNamespaces returns the namespaces in which every list fails. An empty name stands for all namespaces.
func (a Account) unlistableNamespaces() (names []string) {
	for _, failure := range a.Facts.GetListFailures() {
		if failure.GetType() == "" {
			names = append(names, failure.GetNamespace())
		}
	}
	return names
}

// namespaceFindings returns only warnings, because the account works, and a pipeline may create the namespace later.
func (a Account) namespaceFindings() (findings []problem.Finding) {
	warn := func(text, fix string) {
		findings = append(findings, problem.Finding{Check: accounthealth.CheckWork, Level: problem.Warning,
			Code: reasoncode.NamespaceMissing, Text: truncate.Message(text, maxQuotedLength), Fix: fix})
	}
	if names := a.Facts.GetAccess().GetMissingNamespaces(); len(names) > 0 {
		warn("the cluster has no "+describeNamespaces(names),
			"create the namespace, or correct the account's namespaces setting")
	}
	if names := a.Facts.GetAccess().GetTerminatingNamespaces(); len(names) > 0 {
		warn("the cluster is deleting "+describeNamespaces(names),
			"create the namespace again when it is gone, or remove it from the account's namespaces setting")
	}
	return findings
}

func (a Account) lostAccessFindings() []problem.Finding {
	access := a.Facts.GetAccess()
	if !accessreport.HasLosses(access) || a.hasUnusableCluster() {
		return nil
	}
	explained := slices.Concat(access.GetMissingNamespaces(), access.GetTerminatingNamespaces(),
		a.unlistableNamespaces())
	permissions, namespaces := accessreport.Losses(access, explained)
	if len(permissions) == 0 {
		return nil
	}

	place := ""
	if !slices.Contains(namespaces, accessreport.AllNamespaces) {
		place = " in " + describeNamespaces(namespaces)
	}
	finding := accountFault(reasoncode.AccessLost,
		"the agent has lost permissions"+place+": "+english.List(permissions, maxNamedItems),
		"restore the agent's RBAC roles and bindings, or accept an intended change with "+a.quoteAcknowledgeCommand())
	return []problem.Finding{finding}
}

func (a Account) stabilityFindings(now time.Time) []problem.Finding {
	if !a.isUnstable(now) {
		return nil
	}
	return []problem.Finding{{Check: accounthealth.CheckWork, Level: problem.Warning, Code: reasoncode.AgentUnstable,
		Text: "the agent keeps restarting or losing its connection, so deployments can fail",
		Fix: "check the agent pod's restarts, previous log and memory limit. If it does not restart, check " +
			"the timeouts of any load balancer or proxy, and that the network passes large packets (MTU)"}}
}

func (a Account) blockedChangeFindings() []problem.Finding {
	change := a.Facts.GetBlockedChange()
	if !a.isBlockedBy(change) {
		return nil
	}
	return []problem.Finding{{Check: accounthealth.CheckWritable, Level: problem.Warning,
		Code: reasoncode.Parse(change.GetReasonCode()),
		Text: "the cluster rejected the last change: " + change.GetMessage(),
		Fix:  change.GetFix() + ", and then deploy again or run " + a.quoteAcknowledgeCommand()}}
}

// quoteAcknowledgeCommand is for a finding's Fix. As its Command, it would invite users to hide a real fault.
func (a Account) quoteAcknowledgeCommand() string {
	return `"fairlead account acknowledge ` + shell.Quote(a.Declaration.GetName()) + `"`
}

func describeNamespaces(names []string) string {
	if len(names) == 1 {
		return "namespace " + names[0]
	}
	return "namespaces " + english.List(names, maxNamedItems)
}
