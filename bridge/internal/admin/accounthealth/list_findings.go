package accounthealth

import (
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/truncate"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// maxListFailures and maxListFailureLength bound what an agent can add to each account in a response. Agents stay
// within both limits.
const maxListFailures, maxListFailureLength = 100, 1000

// listFailures returns the resources that the account's agent cannot list or watch. It ignores the report of an agent
// that is gone.
func (o *Observation) listFailures() (list []*adminv1.ListFailure) {
	if !o.IsConnected() {
		return nil
	}
	failures := o.facts().GetListFailures()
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

// setKinds sets the list failures and the kinds of an account. A failing kind is neither live nor pending, although its
// rows still match the agent's records when the agent cannot read the cluster.
func (o *Observation) setKinds(a *adminv1.Account) {
	a.ListFailures = o.listFailures()
	a.KindsLive = o.KindsLive
	a.KindsPending = o.KindsPending
	if failing := FailingKinds(a); len(failing) > 0 {
		isFailing := func(kind string) bool { return slices.Contains(failing, kind) }
		a.KindsLive = slices.DeleteFunc(slices.Clone(a.KindsLive), isFailing)
		a.KindsPending = slices.DeleteFunc(slices.Clone(a.KindsPending), isFailing)
	}
	if slices.ContainsFunc(a.ListFailures, affectsAllResources) {
		a.KindsPending = slices.Sorted(slices.Values(slices.Concat(a.KindsLive, a.KindsPending)))
		a.KindsLive = nil
	}
}

// listFaults returns a finding for each cause of the list failures that the main problem summarizes. These findings
// replace the general one, and keep its code.
func (r *Result) listFaults() (faults []Finding) {
	for _, failures := range groupByReason(r.listFailures()) {
		if r.isSummarized(failures) {
			text := "cannot cache " + describeFailures(failures) + ": " + FailureCause(failures[0])
			faults = append(faults, r.newFinding("problem", r.Problem.Code, text, failures[0].GetFix()))
		}
	}
	if len(faults) > 0 { // The summary has no message of the API server, so accounts with one cause share an entry.
		faults[0] = faults[0].listedAs(AccountsPlaceholder + ": " + r.Problem.Text)
	}
	return faults
}

// listWarnings returns a note for each cause of the other list failures, because a Role may omit kinds on purpose.
func (r *Result) listWarnings() (warnings []Finding) {
	for _, failures := range groupByReason(r.listFailures()) {
		if r.isSummarized(failures) {
			continue
		}
		text := "cannot list or watch " + describeFailures(failures)
		f := r.newWarning("list-failure", reasoncode.Code(failures[0].GetReasonCode()),
			text+": "+FailureCause(failures[0]), failures[0].GetFix())
		f.Since = time.Time{}
		f = f.listedAs(AccountsPlaceholder + " " + text + ", so Spinnaker does not show these resources")
		warnings = append(warnings, f.asNote())
	}
	return warnings
}

// isSummarized reports whether the account's main problem describes one of the failures.
func (r *Result) isSummarized(failures []*adminv1.ListFailure) bool {
	return r.Problem.Code.IsListFailure() && slices.ContainsFunc(failures, (*adminv1.ListFailure).GetSummarized)
}

// groupByReason groups list failures by their reason. It omits a failure that only repeats the account's problem.
func groupByReason(failures []*adminv1.ListFailure) (groups [][]*adminv1.ListFailure) {
	for _, f := range failures {
		if affectsAllResources(f) && f.GetSummarized() {
			continue
		}
		i := slices.IndexFunc(groups, func(g []*adminv1.ListFailure) bool { return g[0].GetReason() == f.GetReason() })
		if i < 0 {
			groups = append(groups, []*adminv1.ListFailure{f})
			continue
		}
		groups[i] = append(groups[i], f)
	}
	return groups
}

// describeFailures returns the resources that failures affect, such as "pod in namespace shop" or "namespaces a, b".
func describeFailures(failures []*adminv1.ListFailure) string {
	var parts, namespaces []string
	for _, f := range failures {
		if f.GetKind() == "" && f.GetNamespace() != "" {
			namespaces = append(namespaces, f.GetNamespace())
		} else {
			parts = append(parts, DescribeResources(f.GetKind(), f.GetNamespace()))
		}
	}
	if len(namespaces) == 1 {
		parts = append(parts, "namespace "+namespaces[0])
	} else if len(namespaces) > 1 {
		parts = append(parts, "namespaces "+strings.Join(namespaces, ", "))
	}
	return strings.Join(parts, ", ")
}
