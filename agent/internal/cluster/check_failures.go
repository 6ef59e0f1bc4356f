package cluster

import (
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/fairlead/fairlead/internal/truncate"
)

// This file handles the watch checks whose own list fails. A watch that cannot be checked may have missed changes, so
// it must not count as healthy for long.

// maxConsecutiveCheckFailures is the number of failed checks in a row at which a watch no longer counts as healthy.
const maxConsecutiveCheckFailures = 3

// recordCheck updates the failures of w after a check. err is the error of the check's list, or nil.
func (c *Cluster) recordCheck(w *activeWatch, err error) {
	switch {
	case err == nil:
		w.checkFailures = 0
		c.infoCollector.clearCheckFailure(w)
	case isForbidden(err):
		// The API server keeps a watch open after access is revoked. The new list starts the denial's grace period.
		w.requestRelist()
	case apierrors.IsUnauthorized(err):
		// The check of the credentials reports this failure for the whole account.
	default:
		if w.checkFailures++; w.checkFailures < maxConsecutiveCheckFailures {
			return
		}
		if !w.kind.Native() && mayBeUnsupported(err) {
			// An aggregated API need not support the check's request. A regular list also brings the cache up to date,
			// and reports its own failure.
			w.requestRelist()
			return
		}
		c.infoCollector.reportCheckFailure(w, err)
	}
}

// mayBeUnsupported reports whether err can mean that the server rejects the form of a request, or that its response has
// an unexpected form.
func mayBeUnsupported(err error) bool {
	return isKindNotServed(err) || apierrors.IsBadRequest(err) || apierrors.IsInvalid(err) ||
		apierrors.IsUnsupportedMediaType(err) || classifyFailure(err) == causeRequestFailed
}

// reportCheckFailure reports w as a list failure until a check succeeds or the watch ends.
func (f *infoCollector) reportCheckFailure(w *activeWatch, err error) {
	cause := classifyFailure(err)
	f.update(func() {
		if previous, known := f.listFailures.failedChecks[w]; w.ctx.Err() != nil || known && previous.cause == cause {
			return
		}
		f.listFailures.failedChecks[w] = listFailure{kind: w.kind, namespace: w.namespace, cause: cause,
			detail: truncate.Message(err.Error(), maxFailureDetailLength), isFailedCheck: true}
	})
}

func (f *infoCollector) clearCheckFailure(w *activeWatch) {
	f.mu.Lock()
	_, found := f.listFailures.failedChecks[w]
	f.mu.Unlock()
	if found {
		f.update(func() { delete(f.listFailures.failedChecks, w) })
	}
}

// appendFailedChecks appends the failed checks of the watches that no entry of list covers yet.
func (s *listFailureSet) appendFailedChecks(list []listFailure) []listFailure {
	byKind := map[*kindWatch][]listFailure{}
	for w, check := range s.failedChecks {
		if !slices.ContainsFunc(list, func(f listFailure) bool {
			return (f.kind == "" || f.kind == check.kind) && (f.namespace == "" || f.namespace == check.namespace)
		}) {
			byKind[w.owner] = append(byKind[w.owner], check)
		}
	}
	for w, checks := range byKind {
		slices.SortFunc(checks, compareFailures)
		list = append(list, w.mergeFailures(checks)...)
	}
	return list
}
