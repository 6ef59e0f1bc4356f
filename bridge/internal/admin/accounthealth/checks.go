package accounthealth

import (
	"cmp"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/problem"
	"github.com/fairlead/fairlead/internal/accessreport"
	"github.com/fairlead/fairlead/internal/english"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/shell"
	"github.com/fairlead/fairlead/internal/truncate"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// These are the checks under which the status and the doctor list the findings of accounts.
const (
	CheckWork     = "accounts-work"
	CheckWritable = "accounts-writable"
	CheckCached   = "accounts-cached"
	CheckMoving   = "accounts-moving"
)

// maxNamedItems and maxQuotedLength limit what a finding quotes from an agent's report.
const maxNamedItems, maxQuotedLength = 4, 600

// reportTTL is how long an agent's checks count after its session, so that a crash loop does not hide them.
const reportTTL = time.Minute

// runChecks returns the failed checks of the account's connection, namespaces, access and cache. Their texts do not
// name the account. The result depends only on state that all bridges share.
func (o *Observation) runChecks() []problem.Finding {
	if o.Registered == nil {
		return nil
	}
	if o.Registered.IsDisconnected() && o.Now.Sub(o.Registered.LastSeen) > reportTTL {
		return nil // The missing agent is the problem. The findings return with the agent.
	}
	return slices.Concat(o.apiServerFindings(), o.namespaceFindings(), o.lostAccessFindings(), o.stabilityFindings(),
		o.blockedChangeFindings(), o.cacheFindings())
}

// isDegrading reports whether a failed check makes its account degraded. An unstable agent is a warning, as a
// disconnected agent is, but its account is not healthy either.
func isDegrading(f problem.Finding) bool {
	return f.Level == problem.Fault || f.Code == reasoncode.AgentUnstable
}

func accountFault(code reasoncode.Code, text, fix string) problem.Finding {
	return problem.Finding{Check: CheckWork, Level: problem.Fault, Code: code,
		Text: truncate.Message(text, maxQuotedLength), Fix: fix}
}

func (o *Observation) apiServerFindings() []problem.Finding {
	access := o.facts().GetAccess()
	if access.GetFailure() == "" || o.Registered.HasUnusableCluster() {
		return nil
	}
	code := cmp.Or(reasoncode.Parse(access.GetFailureCode()), reasoncode.Unknown)
	return []problem.Finding{accountFault(code, access.GetFailure(),
		"check the API server, its etcd, and any proxy or firewall between the agent and the API server")}
}

// namespaceFindings returns only warnings, because the account works, and a pipeline may create the namespace later.
func (o *Observation) namespaceFindings() (findings []problem.Finding) {
	warn := func(text, fix string) {
		findings = append(findings, problem.Finding{Check: CheckWork, Level: problem.Warning,
			Code: reasoncode.NamespaceMissing, Text: truncate.Message(text, maxQuotedLength), Fix: fix})
	}
	if names := o.facts().GetAccess().GetMissingNamespaces(); len(names) > 0 {
		warn("the cluster has no "+describeNamespaces(names),
			"create the namespace, or correct the account's namespaces setting")
	}
	if names := o.facts().GetAccess().GetTerminatingNamespaces(); len(names) > 0 {
		warn("the cluster is deleting "+describeNamespaces(names),
			"create the namespace again when it is gone, or remove it from the account's namespaces setting")
	}
	return findings
}

// lostAccessFindings names the acknowledgement only in the fix. As the command, it would invite users to hide a fault.
func (o *Observation) lostAccessFindings() []problem.Finding {
	permissions, namespaces := o.Registered.LostAccess()
	if len(permissions) == 0 {
		return nil
	}

	place := ""
	if !slices.Contains(namespaces, accessreport.AllNamespaces) {
		place = " in " + describeNamespaces(namespaces)
	}
	finding := accountFault(reasoncode.AccessLost,
		"the agent has lost permissions"+place+": "+english.List(permissions, maxNamedItems),
		"restore the agent's RBAC roles and bindings, or accept an intended change with "+
			o.quoteCommand("acknowledge"))
	return []problem.Finding{finding}
}

func (o *Observation) stabilityFindings() []problem.Finding {
	if !o.Registered.IsUnstable(o.Now) {
		return nil
	}
	return []problem.Finding{{Check: CheckWork, Level: problem.Warning, Code: reasoncode.AgentUnstable,
		Text: "the agent keeps restarting or losing its connection, so deployments can fail",
		Fix: "check the agent pod's restarts, previous log and memory limit. If it does not restart, check " +
			"the timeouts of any load balancer or proxy, and that the network passes large packets (MTU)"}}
}

func (o *Observation) blockedChangeFindings() []problem.Finding {
	change := o.Registered.BlockedChange()
	if change == nil {
		return nil
	}
	return []problem.Finding{{Check: CheckWritable, Level: problem.Warning,
		Code: reasoncode.Parse(change.GetReasonCode()),
		Text: "the cluster rejected the last change: " + change.GetMessage(),
		Fix:  change.GetFix() + ", and then deploy again or run " + o.quoteCommand("acknowledge")}}
}

func describeNamespaces(names []string) string {
	if len(names) == 1 {
		return "namespace " + names[0]
	}
	return "namespaces " + english.List(names, maxNamedItems)
}

// cacheFindings returns why the cache lacks resources that the account's agent has read.
func (o *Observation) cacheFindings() (findings []problem.Finding) {
	if o.Registered.IsDisconnected() {
		return nil // The report is outdated, and the missing agent is the problem.
	}
	reported := o.facts().GetCacheProblems()
	add := func(code reasoncode.Code, level problem.Level, subcommand, fix string) {
		i := slices.IndexFunc(reported, func(p *linkv1.CacheProblem) bool { return p.GetReasonCode() == string(code) })
		if i < 0 {
			return
		}
		findings = append(findings, problem.Finding{Check: CheckCached, Level: level, Code: code, Fix: fix,
			Text:    truncate.Message(reported[i].GetMessage(), link.MaxProblemLength),
			Command: "fairlead account " + subcommand + " " + shell.Quote(o.Name)})
	}

	add(reasoncode.CacheLagging, problem.Fault, "show",
		"fix any listed problem of the database or of the agent's connection. "+
			"Otherwise, check the logs of the bridge and the agent for the failing request")
	add(reasoncode.CacheMismatch, problem.Fault, "resync",
		"stop any program or trigger that changes the cats_v1 tables, check that the agent may get these kinds, and resync")
	add(reasoncode.ResourcesOmitted, problem.Warning, "resync",
		"rename, shrink or exclude the resource, or raise a size limit or quota, and resync. "+
			"The limit on IDs cannot be raised: use a shorter account, namespace or resource name")
	return findings
}
