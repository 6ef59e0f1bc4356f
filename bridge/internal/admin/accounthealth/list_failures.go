package accounthealth

import (
	"fmt"
	"slices"
	"strings"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// FailingKinds returns the sorted kinds that the agent cannot list or watch in some or all namespaces. The bridge
// reports these kinds neither as live nor as pending.
func FailingKinds(a *adminv1.Account) (kinds []string) {
	for _, f := range a.GetListFailures() {
		if f.GetKind() != "" {
			kinds = append(kinds, f.GetKind())
		}
	}
	slices.Sort(kinds)
	return slices.Compact(kinds)
}

// FailingNamespaces returns the namespaces in which the agent cannot list any kind.
func FailingNamespaces(a *adminv1.Account) (namespaces []string) {
	for _, f := range a.GetListFailures() {
		if f.GetKind() == "" && f.GetNamespace() != "" {
			namespaces = append(namespaces, f.GetNamespace())
		}
	}
	return namespaces
}

// KindCount returns the number of kinds that the account should cache. It returns 0 if that number is unknown, because
// another bridge caches the account.
func KindCount(a *adminv1.Account) int {
	n := len(a.GetKindsLive()) + len(a.GetKindsPending())
	if n == 0 {
		return 0
	}
	return n + len(FailingKinds(a))
}

// DescribeResources returns the resources that a list failure affects, such as "pod in namespace shop".
func DescribeResources(kind, namespace string) string {
	switch {
	case kind == "" && namespace == "":
		return "any kind"
	case kind == "":
		return "any kind in namespace " + namespace
	case namespace == "":
		return kind
	}
	return kind + " in namespace " + namespace
}

// FormatNamespaceCount returns the number of an account's namespaces, or "N of M" if some cannot be listed.
func FormatNamespaceCount(a *adminv1.Account) string {
	all := int(a.GetNamespaces())
	if failing := len(FailingNamespaces(a)); failing > 0 {
		return fmt.Sprintf("%d of %d", max(all-failing, 0), all)
	}
	return fmt.Sprint(all)
}

// FailureCause returns the reason of a list failure without its fix.
func FailureCause(f *adminv1.ListFailure) string {
	return strings.TrimSuffix(f.GetReason(), "; "+f.GetFix())
}
