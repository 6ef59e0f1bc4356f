package rolloutview

import (
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// RollbackResult lists the members in which a rollback had the same result.
type RollbackResult struct {
	// Resource is empty if the result applies to whole members.
	Resource string
	// State is the state of the resource or member in the admin API. Text is that state in the tense that applies.
	State, Text, Reason string
	Names               []string
}

// FoldRollback returns the result for each resource, in the order of first appearance. Members with the same result
// share an entry, unless perMember is true. isPrediction is true for the result of a dry run.
func FoldRollback(r *adminv1.Rollback, isPrediction, perMember bool) (results []RollbackResult) {
	indexes := map[[4]string]int{}
	add := func(account, resource, state, reason string, isFromEarlierRun bool) {
		text := DescribeResult(state, isFromEarlierRun, isPrediction)
		key := [4]string{resource, text, reason}
		if perMember {
			key[3] = account
		}
		i, found := indexes[key]
		if !found {
			i, indexes[key] = len(results), len(results)
			results = append(results, RollbackResult{Resource: resource, State: state, Text: text, Reason: reason})
		}
		results[i].Names = append(results[i].Names, account)
	}
	for _, m := range r.GetMembers() {
		if m.GetReason() != "" || len(m.GetResources()) == 0 {
			add(m.GetAccount(), "", m.GetState(), m.GetReason(), m.GetFromEarlierRun())
		}
		for _, o := range m.GetResources() {
			add(m.GetAccount(), diff.FormatRef(kube.RefOf(o)), o.GetState(), o.GetReason(), o.GetFromEarlierRun())
		}
	}
	return results
}

// DescribeResult returns the state of a member or a resource in the tense that applies.
func DescribeResult(state string, isFromEarlierRun, isPrediction bool) string {
	switch {
	case isFromEarlierRun && (state == string(rollback.Restored) || state == string(rollback.Removed)):
		return "already " + state
	case isFromEarlierRun || !isPrediction:
		return state
	case state == string(rollback.Failed):
		return "would fail"
	case state == string(rollback.MemberNotRestored):
		return "would not be restored"
	}
	return "would be " + state
}

// DescribeRollback returns the summary of a rollback, and who started it unless it is a prediction.
func DescribeRollback(r *adminv1.Rollback, isPrediction bool) string {
	switch {
	case isPrediction:
	case r.GetAutomatic():
		return r.GetSummary() + " (automatic)"
	case r.GetUser() != "":
		return r.GetSummary() + " (by " + r.GetUser() + ")"
	}
	return r.GetSummary()
}

// WasRolledBackEarlier reports whether a response of RollBackRollout found every member already restored.
func WasRolledBackEarlier(r *adminv1.Rollback) bool {
	return !slices.ContainsFunc(r.GetMembers(), func(m *adminv1.Rollback_Member) bool { return !m.GetFromEarlierRun() })
}
