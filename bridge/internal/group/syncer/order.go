package syncer

import (
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/delivery"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file decides whether a member's object is older than the desired state. It does no I/O.

const overwriteAdvice = `deploy the version that you want, or run "fairlead group sync" with --overwrite`

// skipNewer skips the items of one member that may be newer than the desired state. It also skips the updates of the
// same release, because the newer object may depend on their current versions.
func (p *planner) skipNewer(items []*item, gaps map[string]delivery.Gap) {
	skippedKeys := map[string]string{} // By release.
	for _, it := range items {
		if it.hasProblem() || it.Action == diff.Unchanged {
			continue
		}
		if code, reason := p.findReasonToKeep(it, gaps); code != "" {
			it.problem = rollout.Problemf(code, "skipped: %s; %s", reason, overwriteAdvice)
			skippedKeys[it.release()] = it.Object.Key
		}
	}

	for _, it := range items {
		if it.hasProblem() || it.Action != diff.Updated {
			continue
		}
		if key := skippedKeys[it.release()]; key != "" {
			it.problem = rollout.Problemf(reasoncode.Blocked, "skipped with %s of the same release; %s", formatKey(key),
				overwriteAdvice)
		}
	}
}

// findReasonToKeep returns why only a sync that overwrites may update or create the object of an item, or "".
func (p *planner) findReasonToKeep(it *item, gaps map[string]delivery.Gap) (_ reasoncode.Code, reason string) {
	if code, reason := it.findNewerChange(); code != "" {
		return code, reason
	}

	gap, hasGap := gaps[it.Object.Key]
	if it.Action == diff.Missing {
		// The member had the object at the time of the backup.
		if !hasGap && p.record.PredatesRestore(it.Object.Version(), p.restoredAt) {
			return reasoncode.DatabaseRestored, "the restored database may lack its deletion or rollback " +
				"(if so, delete it through the group)"
		}
		if gap.HasOtherVersion && gap.Kind == delivery.Missed {
			return reasoncode.VersionConflict, "it would run next to an earlier version, which no sync disables"
		}
	}

	// After an edit has stopped an automatic sync, the status says that only --overwrite discards that edit.
	hasReportedEdit := gap.Blocker.Code == reasoncode.ConcurrentChange && it.Action == diff.Updated
	if p.isAutomatic() || hasReportedEdit {
		return it.findManualChange(gap)
	}
	return "", ""
}

// findNewerChange returns why the object is or may be newer than the desired state, or "" if it is older.
func (it *item) findNewerChange() (_ reasoncode.Code, reason string) {
	last, changesSince := it.findLastDelivery()
	for _, c := range changesSince {
		if it.isSupersededBy(c) {
			return reasoncode.Superseded, "changed later by " + c.Description
		}
	}

	// No recorded change is newer, so look at the managed fields.
	for _, w := range it.Writes {
		if it.isRecorded(w) {
			continue
		}
		if it.countsAsNewer(w, last) {
			return reasoncode.ConcurrentChange, "changed in the cluster: " + w.Field
		}
		if !it.isCertainlyOlder(w, last) {
			return reasoncode.Unverified, "may have been changed after the last deploy: " + w.Field
		}
	}
	return "", ""
}

// lastDelivery describes whether and when a member got the desired manifest.
type lastDelivery struct {
	wasReceived bool
	// cutoff is when the manifest was stored, or when a sync or a patch last wrote it to the member.
	cutoff time.Time
}

// findLastDelivery returns the last time that the member got the desired manifest, and the recorded changes since. If
// it never did, those are all of its changes.
func (it *item) findLastDelivery() (_ lastDelivery, changesSince []history.Change) {
	for i, c := range it.changes {
		if !it.stored.IsDesired(c) || c.Action == history.Scale { // A scale writes no manifest.
			continue
		}
		if c.Action == history.Deploy {
			return lastDelivery{wasReceived: true, cutoff: it.Object.DeployedAt}, it.changes[:i]
		}
		return lastDelivery{wasReceived: true, cutoff: c.EndedAt}, it.changes[:i]
	}
	return lastDelivery{cutoff: it.Object.DeployedAt}, it.changes
}

// isSupersededBy reports whether a change is newer than the desired state, is no part of it, and can be the cause of
// the difference.
func (it *item) isSupersededBy(c history.Change) bool {
	return !it.stored.IsDesired(c) && it.isExplainedBy(c) && c.IsAfter(it.Object.DeployedAt)
}

// countsAsNewer reports whether a write that no rollout explains counts as a change after the desired state.
func (it *item) countsAsNewer(w diff.Write, last lastDelivery) bool {
	if w.Time.After(last.cutoff) {
		return true
	}
	if last.wasReceived {
		// The member had the manifest, so someone has changed it since, unless only the group's values have changed.
		return w.IsEdit || !it.HasEarlierValues
	}
	return w.IsEdit && !it.isBefore(w, last.cutoff)
}

// isCertainlyOlder reports whether a write is known to precede the desired state.
func (it *item) isCertainlyOlder(w diff.Write, last lastDelivery) bool {
	if !it.isBefore(w, last.cutoff) {
		return false
	}
	if w.MayBeRemoval { // Managed fields do not record a removal, so only a missed deploy explains an absent field.
		return it.hasMissedDeploy(last)
	}
	return true
}

// hasMissedDeploy reports whether the member is known not to have got the desired manifest.
func (it *item) hasMissedDeploy(last lastDelivery) bool {
	if last.wasReceived {
		return false
	}
	if it.stored.RolloutID != "" {
		return true // The journal still has the deploy, and would show that the member got it.
	}
	// Without the journal, the evidence is a field that has the value of another deploy.
	return slices.ContainsFunc(it.Writes, func(w diff.Write) bool { return !w.IsEdit && !w.MayBeRemoval })
}

// findManualChange returns why an automatic sync must skip an object that is older than the desired state, or "". It
// also keeps the edits that precede the missed deploy.
func (it *item) findManualChange(gap delivery.Gap) (_ reasoncode.Code, reason string) {
	if it.Action == diff.Missing && gap.WasReceived {
		return reasoncode.Missing, "deleted in the cluster"
	}

	for _, w := range it.Writes {
		if it.isRecorded(w) {
			continue
		}
		// A manual "kubectl apply" has the field manager of a deploy, so only its time or the last rollout's result
		// reveals it.
		isAfterGroupWrite := w.Time.After(time.UnixMilli(gap.WrittenAt))
		if w.IsEdit || isAfterGroupWrite || it.isCoveredByLastResult(w) {
			return reasoncode.ConcurrentChange, "changed in the cluster: " + w.Field
		}
	}
	return "", ""
}

// isCoveredByLastResult reports whether the fingerprint that the last rollout left can show a change of a field.
func (it *item) isCoveredByLastResult(w diff.Write) bool {
	hasResult := len(it.changes) > 0 && it.changes[0].FingerprintAfter != nil
	if !hasResult || w.IsMetadata {
		return false
	}
	return it.LiveRef.IsController() || it.LiveRef.HasKind("configMap", "secret")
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
	i := slices.IndexFunc(it.changes, func(c history.Change) bool { return it.isNoNewerThanDesired(c, w) })
	if i < 0 || it.changes[i].FingerprintAfter == nil {
		return false
	}

	result := it.changes[i].FingerprintAfter
	switch {
	case w.IsReplicas:
		return it.LiveRef.IsController() && result.Replicas == it.Fingerprint.Replicas
	case it.LiveRef.IsController() && w.IsOutsideVersion:
		return result.UID == it.Fingerprint.UID && result.ContentHash == it.Fingerprint.ContentHash
	case it.LiveRef.IsController() && !w.IsMetadata:
		return result.Matches(it.Fingerprint)
	default:
		return result.FullHash == it.Fingerprint.FullHash
	}
}

// isNoNewerThanDesired reports whether a change has left the field of a write as in the desired state, or older.
func (it *item) isNoNewerThanDesired(c history.Change, w diff.Write) bool {
	if !c.IsAfter(it.Object.DeployedAt) {
		return true
	}
	if c.Action == history.Scale && !w.IsReplicas {
		return false // The result of a scale includes whichever edits the other fields had.
	}
	return it.stored.IsDesired(c)
}

// isBefore reports whether managed fields show that a write precedes the cutoff. They have whole seconds, so a write in
// the second of the cutoff needs a recorded change that explains it, unless the records have expired.
func (it *item) isBefore(w diff.Write, cutoff time.Time) bool {
	if !w.Time.Equal(cutoff.Truncate(time.Second)) {
		return !w.Time.IsZero() && w.Time.Before(cutoff)
	}
	if w.IsEdit {
		return false
	}
	if it.stored.RolloutID == "" {
		return true
	}

	return slices.ContainsFunc(it.changes, func(c history.Change) bool {
		// Any other change with a result would have matched in isRecorded if it had made the write.
		mayExplain := it.stored.IsDesired(c) || c.FingerprintAfter == nil
		wasRunning := !c.StartedAt.After(cutoff) && !c.EndedAt.Before(w.Time)
		return mayExplain && wasRunning
	})
}
