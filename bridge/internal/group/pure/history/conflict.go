package history

import (
	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
)

// This file decides whether someone else has touched what a running rollout writes. In both functions, current is the
// fingerprint of live.

// IsAsBefore reports whether the fields that a step is about to write are as the rollout found them.
func (t TrackedObject) IsAsBefore(step plan.Step, live kube.Object, current kube.Fingerprint) bool {
	if t.WrittenBefore == "" {
		return t.FingerprintBefore.HasSameVersion(current)
	}
	return t.FingerprintBefore.ContentHash == current.ContentHash || t.WrittenBefore == diff.WrittenHash(step, live)
}

// StillHasChange reports whether the fields that a step has written are as the rollout left them.
func (t TrackedObject) StillHasChange(step plan.Step, live kube.Object, current kube.Fingerprint) bool {
	after := t.FingerprintAfter
	switch {
	case t.WrittenAfter == "":
		return after.Matches(current)
	case after.UID != current.UID:
		return false
	case after.ContentHash == current.ContentHash:
		return true
	}
	return t.WrittenAfter == diff.WrittenHash(step, live) && !t.isUndone(current)
}

// isUndone reports whether a workload has its previous version again. The written fields do not show that if the change
// only dropped a field from the manifest, because an undo keeps the last applied manifest.
func (t TrackedObject) isUndone(current kube.Fingerprint) bool {
	before := t.FingerprintBefore
	if before == nil || !t.Ref.IsController() {
		return false
	}
	return before.ContentHash == current.ContentHash && !before.HasSameVersion(*t.FingerprintAfter)
}
