package resync

import (
	"cmp"
	"slices"

	"github.com/fairlead/fairlead/internal/truncate"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// These limits bound the list failures of a resync, whose text comes from an agent and its cluster.
const (
	maxResyncFailures         = 1000
	maxResyncFailureTextBytes = 1024
)

// report returns the result of a finished resync.
func (r *request) report() *adminv1.ResyncAccountResponse {
	report := &adminv1.ResyncAccountResponse{Listed: r.relisted != nil, Groups: r.results}
	slices.SortFunc(report.Groups, func(a, b *adminv1.ResyncedGroup) int {
		return cmp.Or(cmp.Compare(a.GetKind(), b.GetKind()), cmp.Compare(a.GetLinkedKind(), b.GetLinkedKind()))
	})
	failures := r.relisted.GetFailures()
	for _, f := range failures[:min(len(failures), maxResyncFailures)] {
		report.ListFailures = append(report.ListFailures, &adminv1.ListFailure{
			Kind:      truncate.Bytes(f.GetType(), maxResyncFailureTextBytes),
			Namespace: truncate.Bytes(f.GetNamespace(), maxResyncFailureTextBytes),
			Reason:    truncate.Bytes(f.GetReason(), maxResyncFailureTextBytes),
		})
	}
	return report
}

// skippedTypes returns the types whose row groups a resync does not wait for. The agent cannot compare an incomplete
// type, and comparing a kind that could not be listed at all would say nothing about the cluster.
func skippedTypes(relisted *linkv1.Relisted) map[string]bool {
	skipped := map[string]bool{}
	for _, t := range relisted.GetIncompleteTypes() {
		skipped[t] = true
	}
	for _, f := range relisted.GetFailures() {
		if f.GetNamespace() == "" {
			skipped[f.GetType()] = true
		}
	}
	delete(skipped, "") // Row groups that are not links have an empty RelType.
	return skipped
}
