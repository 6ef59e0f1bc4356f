package accountsapi

import (
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/base/problem"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/shell"
	"github.com/fairlead/fairlead/internal/truncate"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// cacheFindings returns why the cache lacks resources that the account's agent has read.
func cacheFindings(a accounts.Account) (findings []problem.Finding) {
	if !a.IsConnected() && !a.IsReconnecting {
		return nil // The report is outdated, and the missing agent is the problem.
	}
	reported := a.Facts.GetCacheProblems()
	add := func(code reasoncode.Code, level problem.Level, subcommand, fix string) {
		i := slices.IndexFunc(reported, func(p *linkv1.CacheProblem) bool { return p.GetReasonCode() == string(code) })
		if i < 0 {
			return
		}
		findings = append(findings, problem.Finding{Check: "accounts-cached", Level: level, Code: code, Fix: fix,
			Text:    truncate.Message(reported[i].GetMessage(), link.MaxProblemLength),
			Command: "fairlead account " + subcommand + " " + shell.Quote(a.Declaration.GetName())})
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
