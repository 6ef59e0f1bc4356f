package cluster

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/truncate"
	"github.com/fairlead/fairlead/internal/wake"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file collects the kinds and namespaces that cannot be listed or watched.
//
// A failure degrades the account if outdated rows are kept, or if a namespace that the account names is entirely
// forbidden. A forbidden kind is reported but does not degrade the account: its rows are deleted, and many Roles omit
// kinds on purpose.

const (
	// maxListFailures limits the failures in the cluster info, and maxSummarizedFailures limits those in its problem.
	maxListFailures, maxSummarizedFailures = 100, 3
	// maxFailureDetailLength limits the error message that a failure quotes.
	maxFailureDetailLength = 400
)

// listFailure is a series of failed requests for a kind in a namespace. An empty kind or namespace stands for all.
type listFailure struct {
	kind      cats.Type
	namespace string
	cause     failureCause
	// detail is the first error message with this cause. Later messages can differ in a port or a resource version, and
	// each change would be written to the database.
	detail string
	since  time.Time
	// reported is set once the failure has lasted too long to be a brief interruption.
	reported bool
	// isFailedCheck is set if the watch is open, but the lists that check the watch fail.
	isFailedCheck bool
}

// describe returns the cause and its fix for users.
func (f listFailure) describe() (cause, fix string) {
	cause, fix = f.cause.describe()
	if f.isFailedCheck {
		cause = "the watch cannot be checked for missed changes, because " + cause
	}
	return cause, fix
}

func (f listFailure) degradesAccount() bool { return f.cause != causeOmitted }

// subject returns the affected resources for a message.
func (f listFailure) subject() string {
	switch {
	case f.kind == "":
		return "namespace " + f.namespace
	case f.namespace == "":
		return string(f.kind)
	}
	return fmt.Sprintf("%s in namespace %s", f.kind, f.namespace)
}

func (f listFailure) toProto() *linkv1.ListFailure {
	cause, fix := f.describe()
	if f.detail != "" {
		cause += " (" + f.detail + ")"
	}
	return &linkv1.ListFailure{Type: string(f.kind), Namespace: f.namespace, Reason: cause + "; " + fix,
		ReasonCode: string(f.cause), Fix: fix}
}

// listFailureSet holds the current failures of an account. infoCollector.mu guards it.
type listFailureSet struct {
	// byWatch holds the failures of each watch by namespace.
	byWatch map[*kindWatch]map[string]listFailure
	// failedChecks holds the open watches whose checks keep failing.
	failedChecks map[*activeWatch]listFailure
	// undiscoveredKinds holds the kinds that have no watch, because discovery failed for their API group.
	undiscoveredKinds []cats.Type
	// namespacedKindCount is the number of namespaced kinds that the account should cache.
	namespacedKindCount int
}

// record adds a failure of w in namespace, which is reported after it has lasted for reportDelay. It returns true
// if the failure or its cause is new.
func (s *listFailureSet) record(w *kindWatch, namespace string, cause failureCause, err error,
	reportDelay time.Duration) (isNew bool) {
	if s.byWatch[w] == nil {
		s.byWatch[w] = map[string]listFailure{}
	}
	f, known := s.byWatch[w][namespace]
	// A denial whose rows were deleted may be hours old, so its age does not apply to the new failure.
	if !known || f.cause == causeOmitted && cause != causeOmitted {
		f = listFailure{kind: w.kind, namespace: namespace, since: time.Now()}
	}
	isNew = !known || f.cause != cause
	if isNew || f.detail == "" {
		f.cause, f.detail = cause, truncate.Message(err.Error(), maxFailureDetailLength)
	}
	if cause == causeForbidden || cause == causeOmitted {
		f.detail = "" // The message only repeats the kind and the namespace. Equal reasons can be shown together.
	}
	f.reported = f.reported || time.Since(f.since) >= reportDelay
	s.byWatch[w][namespace] = f
	return isNew
}

// hasStaleRows reports whether w has a failure whose rows are kept.
func (s *listFailureSet) hasStaleRows(w *kindWatch) bool {
	for _, f := range s.byWatch[w] {
		if f.cause != causeOmitted {
			return true
		}
	}
	return false
}

// blocksClusterInfo reports whether the watch of namespace names or CRD names has a reported failure.
func (s *listFailureSet) blocksClusterInfo() bool {
	for w, failures := range s.byWatch {
		if w.metadataOnly && failures[""].reported {
			return true
		}
	}
	return false
}

// reportedFailures returns the reported failures, starting with those that degrade the account. It merges the failures
// of a kind that fails in every namespace, and the failures of a namespace in which every kind is forbidden.
func (s *listFailureSet) reportedFailures() (list []listFailure) {
	omittedKindCounts := map[string]int{}
	for w, byNamespace := range s.byWatch {
		failures := slices.DeleteFunc(slices.SortedFunc(maps.Values(byNamespace), compareFailures),
			func(f listFailure) bool { return !f.reported })
		for _, f := range failures {
			if f.cause == causeOmitted && f.namespace != "" {
				omittedKindCounts[f.namespace]++
			}
		}
		list = append(list, w.mergeFailures(failures)...)
	}
	maps.DeleteFunc(omittedKindCounts, func(_ string, count int) bool { return count < s.namespacedKindCount })
	list = slices.DeleteFunc(list, func(f listFailure) bool { return omittedKindCounts[f.namespace] > 0 })
	for namespace := range omittedKindCounts {
		list = append(list, listFailure{namespace: namespace, cause: causeNamespaceOmitted})
	}
	for _, kind := range s.undiscoveredKinds {
		list = append(list, listFailure{kind: kind, cause: causeAPIUnavailable})
	}
	list = s.appendFailedChecks(list)
	slices.SortFunc(list, compareFailures)
	// The names of namespaces and CRDs have their own watch, so these two kinds can fail twice.
	return slices.CompactFunc(list, func(a, b listFailure) bool { return a.subject() == b.subject() })
}

// mergeFailures returns one failure without a namespace if every namespace of the kind fails for the same cause.
// Otherwise, it returns failures unchanged.
func (w *kindWatch) mergeFailures(failures []listFailure) []listFailure {
	if len(failures) != len(w.namespaces) ||
		slices.ContainsFunc(failures, func(f listFailure) bool { return f.cause != failures[0].cause }) {
		return failures
	}
	merged := failures[0]
	merged.namespace = ""
	return []listFailure{merged}
}

// failuresOfKind returns the merged failures of the watch that caches kind t, including those that are not reported
// yet. failsEverywhere is true if no namespace works.
func (f *infoCollector) failuresOfKind(t cats.Type) (failures []listFailure, failsEverywhere bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for w, byNamespace := range f.listFailures.byWatch {
		if w.kind == t && !w.metadataOnly {
			return w.mergeFailures(slices.SortedFunc(maps.Values(byNamespace), compareFailures)),
				len(byNamespace) == len(w.namespaces)
		}
	}
	return nil, false
}

func compareFailures(a, b listFailure) int {
	if a.degradesAccount() != b.degradesAccount() {
		if a.degradesAccount() {
			return -1
		}
		return 1
	}
	return cmp.Or(cmp.Compare(a.kind, b.kind), cmp.Compare(a.namespace, b.namespace), cmp.Compare(a.detail, b.detail))
}

// report returns the failures for the cluster info, and a summary of those that degrade the account.
func (s *listFailureSet) report() (failures []*linkv1.ListFailure, problem accountProblem) {
	var summaries []string
	degrading := 0
	for _, f := range s.reportedFailures() {
		if len(failures) < maxListFailures {
			failures = append(failures, f.toProto())
		}
		if !f.degradesAccount() {
			continue
		}
		if degrading++; degrading <= maxSummarizedFailures {
			cause, _ := f.describe()
			summaries = append(summaries, "cannot cache "+f.subject()+": "+cause)
			failures[len(failures)-1].Summarized = true
			if problem.code = cmp.Or(problem.code, reasoncode.ListFailed); f.cause == causeNamespaceOmitted {
				problem.code = reasoncode.NamespaceForbidden
			}
		}
	}
	if degrading > maxSummarizedFailures {
		summaries = append(summaries, fmt.Sprintf("%d more kinds or namespaces fail", degrading-maxSummarizedFailures))
	}
	if degrading > maxListFailures {
		// Cover every kind, because a kind that is left out would count as up to date.
		const fix = "see the agent's /watches endpoint"
		failures[maxListFailures-1] = &linkv1.ListFailure{ReasonCode: string(reasoncode.ListFailed), Fix: fix,
			Reason: "more kinds and namespaces fail than can be reported; " + fix}
	}
	slices.SortFunc(failures, func(a, b *linkv1.ListFailure) int {
		return cmp.Or(cmp.Compare(a.GetType(), b.GetType()), cmp.Compare(a.GetNamespace(), b.GetNamespace()))
	})
	problem.message = strings.Join(summaries, "; ")
	return failures, problem
}

// reportFailure records that the kind cannot be listed or watched in namespace. It returns true if the failure or its
// cause is new.
func (w *kindWatch) reportFailure(namespace string, cause failureCause, err error) (isNew bool) {
	delay := w.cluster.timing.failureReportDelay
	if cause == causeOmitted || cause == causeTooLarge || cause == causeTimeout {
		delay = 0 // These causes have already persisted, or need a manual fix.
	}
	info := w.cluster.infoCollector
	info.update(func() { isNew = info.listFailures.record(w, namespace, cause, err, delay) })
	return isNew
}

// hasFailure reports whether the kind cannot be listed or watched in namespace.
func (w *kindWatch) hasFailure(namespace string) bool {
	info := w.cluster.infoCollector
	info.mu.Lock()
	defer info.mu.Unlock()
	_, found := info.listFailures.byWatch[w][namespace]
	return found
}

// clearFailure records that the kind is up to date in namespace.
func (w *kindWatch) clearFailure(namespace string) {
	if info := w.cluster.infoCollector; w.hasFailure(namespace) {
		wake.Notify(w.cluster.accessCheckRequests) // Lost access may have been restored.
		info.update(func() {
			if delete(info.listFailures.byWatch[w], namespace); len(info.listFailures.byWatch[w]) == 0 {
				delete(info.listFailures.byWatch, w)
			}
		})
	}
}

// hasStaleRows reports whether the kind fails in a namespace whose rows are kept.
func (w *kindWatch) hasStaleRows() bool {
	info := w.cluster.infoCollector
	info.mu.Lock()
	defer info.mu.Unlock()
	return info.listFailures.hasStaleRows(w)
}
