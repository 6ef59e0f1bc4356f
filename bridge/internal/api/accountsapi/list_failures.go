package accountsapi

import (
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/accounts/accounthealth"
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
			Kind:      truncate.Text(f.GetType(), maxListFailureLength),
			Namespace: truncate.Text(f.GetNamespace(), maxListFailureLength),
			Reason:    truncate.Text(f.GetReason(), maxListFailureLength),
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

// listFailureFindings returns a warning for each distinct reason among the list failures of an account. If a failure
// degrades the account, the account's problem has a separate finding.
func listFailureFindings(a *adminv1.Account) (list []*adminv1.Finding) {
	var reasons []string
	resources := map[string][]string{}
	for _, f := range a.GetListFailures() {
		reason := f.GetReason()
		if affectsAllResources(f) && strings.Contains(a.GetProblem(), strings.TrimSuffix(reason, "…")) {
			continue
		}
		if resources[reason] == nil {
			reasons = append(reasons, reason)
		}
		resources[reason] = append(resources[reason], accounthealth.DescribeResources(f.GetKind(), f.GetNamespace()))
	}
	for _, reason := range reasons {
		cause, fix := reason, ""
		if i := strings.LastIndex(reason, "; "); i >= 0 {
			cause, fix = reason[:i], reason[i+len("; "):]
		}
		list = append(list, &adminv1.Finding{Check: "list-failure", Level: "warning", Fix: fix,
			Text: "cannot list or watch " + strings.Join(resources[reason], ", ") + ": " + cause})
	}
	return list
}
