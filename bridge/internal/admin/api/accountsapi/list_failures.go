package accountsapi

import (
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/admin/accounthealth"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/truncate"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// maxListFailures and maxListFailureLength bound what an agent can add to each account in a response. Agents stay
// within both limits.
const maxListFailures, maxListFailureLength = 100, 1000

func listFailuresToProto(failures []*linkv1.ListFailure) (list []*adminv1.ListFailure) {
	for _, f := range failures[:min(len(failures), maxListFailures)] {
		list = append(list, &adminv1.ListFailure{
			Kind:       truncate.Text(f.GetType(), maxListFailureLength),
			Namespace:  truncate.Text(f.GetNamespace(), maxListFailureLength),
			Reason:     truncate.Message(f.GetReason(), maxListFailureLength),
			ReasonCode: string(reasoncode.Parse(f.GetReasonCode())),
			Fix:        truncate.Text(f.GetFix(), maxListFailureLength),
			Summarized: f.GetSummarized(),
		})
	}
	return list
}

// affectsAllResources reports whether f covers every kind in every namespace.
func affectsAllResources(f *adminv1.ListFailure) bool {
	return f.GetKind() == "" && f.GetNamespace() == ""
}

// excludeFailingKinds corrects the live and the pending kinds of an account. Those come from comparing the cache with
// the agent's records, which still match when the agent cannot read the cluster.
func excludeFailingKinds(a *adminv1.Account) {
	failing := accounthealth.FailingKinds(a)
	isFailing := func(kind string) bool { return slices.Contains(failing, kind) }
	a.KindsLive, a.KindsPending = slices.DeleteFunc(a.KindsLive, isFailing), slices.DeleteFunc(a.KindsPending,
		isFailing)
	if slices.ContainsFunc(a.GetListFailures(), affectsAllResources) {
		a.KindsLive, a.KindsPending = nil, slices.Sorted(slices.Values(slices.Concat(a.KindsLive, a.KindsPending)))
	}
}

// listFailureFindings returns one finding for each distinct reason among the list failures of an account. If the
// account's problem summarizes list failures, their findings are faults, which replace the finding for the problem.
func listFailureFindings(a *adminv1.Account) (faults, warnings []*adminv1.Finding) {
	var reasons []string
	byReason := map[string][]*adminv1.ListFailure{}
	for _, f := range a.GetListFailures() {
		reason := f.GetReason()
		if affectsAllResources(f) && f.GetSummarized() {
			continue
		}
		if byReason[reason] == nil {
			reasons = append(reasons, reason)
		}
		byReason[reason] = append(byReason[reason], f)
	}
	for _, reason := range reasons {
		failures := byReason[reason]
		code, fix := failures[0].GetReasonCode(), failures[0].GetFix()
		text := describeFailures(failures...) + ": " + accounthealth.FailureCause(failures[0])
		if reasoncode.Code(a.GetProblemCode()).IsListFailure() &&
			slices.ContainsFunc(failures, (*adminv1.ListFailure).GetSummarized) {
			faults = append(faults, &adminv1.Finding{Check: "problem", Level: "fault", ReasonCode: code, Fix: fix,
				Text: "cannot cache " + text, Since: a.GetSince()})
		} else {
			warnings = append(warnings, &adminv1.Finding{Check: "list-failure", Level: "warning", ReasonCode: code,
				Fix: fix, Text: "cannot list or watch " + text})
		}
	}
	return faults, warnings
}

// describeFailures returns the resources that failures affect, such as "pod in namespace shop" or "namespaces a, b".
func describeFailures(failures ...*adminv1.ListFailure) string {
	var parts, namespaces []string
	for _, f := range failures {
		if f.GetKind() == "" && f.GetNamespace() != "" {
			namespaces = append(namespaces, f.GetNamespace())
		} else {
			parts = append(parts, accounthealth.DescribeResources(f.GetKind(), f.GetNamespace()))
		}
	}
	if len(namespaces) == 1 {
		parts = append(parts, "namespace "+namespaces[0])
	} else if len(namespaces) > 1 {
		parts = append(parts, "namespaces "+strings.Join(namespaces, ", "))
	}
	return strings.Join(parts, ", ")
}
