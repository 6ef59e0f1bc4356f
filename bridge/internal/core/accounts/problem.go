package accounts

import (
	"slices"
	"time"

	"github.com/fairlead/fairlead/internal/accessreport"
	"github.com/fairlead/fairlead/internal/reasoncode"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file interprets an agent's report. The package accounthealth decides what that means for the account's health.

// ReportsFault reports whether the agent's report has a condition for which the registry keeps ProblemSince.
func (a Account) ReportsFault(now time.Time) bool {
	lostPermissions, _ := a.LostAccess()
	return a.MayHaveStaleCache() || len(lostPermissions) > 0 || a.IsUnstable(now)
}

// LostAccess returns the permissions that the agent has lost, and their namespaces. It omits the losses that an
// unusable cluster or namespace explains.
func (a Account) LostAccess() (permissions, namespaces []string) {
	access := a.Facts.GetAccess()
	if !accessreport.HasLosses(access) || a.HasUnusableCluster() {
		return nil, nil
	}
	explained := slices.Concat(access.GetMissingNamespaces(), access.GetTerminatingNamespaces(),
		a.unlistableNamespaces())
	return accessreport.Losses(access, explained)
}

// HasClusterProblem reports whether the account has a problem other than its list failures, such as rejected
// credentials.
func (a Account) HasClusterProblem() bool {
	return a.Facts.GetProblem() != "" &&
		(len(a.Facts.GetListFailures()) == 0 || !reasoncode.Code(a.Facts.GetProblemCode()).IsListFailure())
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

// HasUnusableCluster reports whether the account's problem already says that no request succeeds.
func (a Account) HasUnusableCluster() bool { return slices.Contains(a.unlistableNamespaces(), "") }

// unlistableNamespaces returns the namespaces in which every list fails. An empty name stands for all namespaces.
func (a Account) unlistableNamespaces() (names []string) {
	for _, failure := range a.Facts.GetListFailures() {
		if failure.GetType() == "" {
			names = append(names, failure.GetNamespace())
		}
	}
	return names
}
