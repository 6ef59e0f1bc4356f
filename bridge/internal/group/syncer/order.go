package syncer

import (
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/delivery"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file decides whether a member's object is older than the desired state. It does no I/O.

// findNewerChange returns why the object is or may be newer than the desired state, or "" if it is older.
func (it *item) findNewerChange() (_ reasoncode.Code, reason string) {
	// cutoff is when the desired manifest was stored, or when a sync or a patch last wrote it to the member.
	cutoff, wasReceived := it.Object.DeployedAt, false
	for _, c := range it.changes {
		if it.stored.IsDesired(c) && c.Action != history.Scale {
			if wasReceived = true; c.Action != history.Deploy {
				cutoff = c.EndedAt
			}
			break
		}
		if !it.stored.IsDesired(c) && it.isExplainedBy(c) && c.IsAfter(cutoff) {
			return reasoncode.Superseded, "changed later by " + c.Description
		}
	}
	// If a deployed value is old, the member missed a deploy, which also explains the absent fields.
	missedDeploy := !wasReceived && (it.stored.RolloutID != "" ||
		slices.ContainsFunc(it.Writes, func(w diff.Write) bool {
			return !w.IsEdit && !w.MayBeRemoval
		}))
	for _, w := range it.Writes {
		isOlder := it.isBefore(w, cutoff)
		switch {
		case w.IsRestart, it.isRecorded(w):
		case w.IsEdit && (wasReceived || !isOlder), w.Time.After(cutoff), wasReceived && !it.HasEarlierValues:
			return reasoncode.ConcurrentChange, "changed in the cluster: " + w.Field
		case !isOlder, w.MayBeRemoval && !missedDeploy:
			return reasoncode.Unverified, "may have been changed after the last deploy: " + w.Field
		}
	}
	return "", ""
}

// findManualChange returns why an automatic sync must skip an object that is older than the desired state, or "". It
// also keeps the edits that precede the missed deploy.
func (it *item) findManualChange(gap delivery.Gap) (_ reasoncode.Code, reason string) {
	if it.Action == diff.Missing && gap.WasReceived {
		return reasoncode.Missing, "deleted in the cluster"
	}
	// A manual "kubectl apply" has the field manager of a deploy, so only its time or the last rollout's result reveals
	// it.
	hasResult := len(it.changes) > 0 && it.changes[0].FingerprintAfter != nil
	for _, w := range it.Writes {
		isComparable := hasResult && !w.IsMetadata &&
			(it.LiveRef.IsController() || it.LiveRef.HasKind("configMap", "secret"))
		isLater := w.Time.After(time.UnixMilli(gap.WrittenAt))
		if (w.IsEdit || isComparable || isLater) && !w.IsRestart && !it.isRecorded(w) {
			return reasoncode.ConcurrentChange, "changed in the cluster: " + w.Field
		}
	}
	return "", ""
}

// isExplainedBy reports whether a change can be the cause of the difference.
func (it *item) isExplainedBy(c history.Change) bool {
	switch {
	case it.Action == diff.Missing:
		return c.Action == history.Delete && !slices.ContainsFunc(it.changes, func(later history.Change) bool {
			return later.StartedAt.After(c.StartedAt) && !later.IsAmbiguous
		})
	case c.Action == history.Delete && c.IsAmbiguous: // The object exists, so the delete had other objects.
		return false
	case c.Action == history.Scale:
		return slices.ContainsFunc(it.Writes, func(w diff.Write) bool { return w.IsReplicas })
	}
	return c.Action != history.Restart && c.Action != history.PauseOrResume
}

// isRecorded reports whether a field is still as the last rollout left it, of the rollouts that are no newer than the
// desired state. Unlike the time of the field's manager, this does not change if a later rollout is rolled back.
func (it *item) isRecorded(w diff.Write) bool {
	i := slices.IndexFunc(it.changes, func(c history.Change) bool {
		return !c.IsAfter(it.Object.DeployedAt) ||
			it.stored.IsDesired(c) && (w.IsReplicas || c.Action != history.Scale)
	})
	if i < 0 || it.changes[i].FingerprintAfter == nil {
		return false
	}
	switch result, live := it.changes[i].FingerprintAfter, it.Fingerprint; {
	case w.IsReplicas:
		return it.LiveRef.IsController() && result.Replicas == live.Replicas
	case it.LiveRef.IsController() && !w.IsMetadata:
		return result.Matches(live)
	default:
		return result.FullHash == live.FullHash
	}
}

// isBefore reports whether managed fields show that a write precedes the cutoff. They have whole seconds, so a write in
// the second of the cutoff needs a recorded change that explains it, unless the records have expired.
func (it *item) isBefore(w diff.Write, cutoff time.Time) bool {
	if !w.Time.Equal(cutoff.Truncate(time.Second)) {
		return !w.Time.IsZero() && w.Time.Before(cutoff)
	}
	return !w.IsEdit && (it.stored.RolloutID == "" || slices.ContainsFunc(it.changes, func(c history.Change) bool {
		return (it.stored.IsDesired(c) || c.FingerprintAfter == nil) && !c.StartedAt.After(cutoff) &&
			!c.EndedAt.Before(w.Time)
	}))
}
