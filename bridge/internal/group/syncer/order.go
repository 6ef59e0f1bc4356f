package syncer

import (
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/delivery"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file decides whether a member's object is older than the desired state. It does no I/O.

// findNewerChange returns why the object is or may be newer than the desired state, or "" if it is older.
func (it *item) findNewerChange() (_ reasoncode.Code, reason string) {
	slices.SortStableFunc(it.changes, func(a, b change) int { return b.startedAt.Compare(a.startedAt) })
	// cutoff is when the desired manifest was stored, or when a sync last wrote it to the member.
	cutoff, wasReceived := it.Object.DeployedAt, false
	for _, c := range it.changes {
		if c.isDesired && !journal.IsScaleVerb(c.verb) {
			if wasReceived = true; c.verb == journal.SyncVerb {
				cutoff = c.endedAt
			}
			break
		}
		if !c.isDesired && it.isExplainedBy(c) && c.startedAt.After(cutoff) {
			return reasoncode.Superseded, "changed later by " + c.description
		}
	}
	// If a deployed value is old, the member missed a deploy, which also explains the absent fields.
	missedDeploy := !wasReceived && (it.releaseID != "" || slices.ContainsFunc(it.Writes, func(w diff.Write) bool {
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
// also keeps the edits that precede the missed deploy. findNewerChange must have sorted the changes.
func (it *item) findManualChange(gap delivery.Gap) (_ reasoncode.Code, reason string) {
	if it.Action == diff.Missing && gap.WasReceived {
		return reasoncode.Missing, "deleted in the cluster"
	}
	// A manual "kubectl apply" has the field manager of a deploy, so only its time or the last rollout's result reveals
	// it.
	hasResult := len(it.changes) > 0 && it.changes[0].result != nil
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
func (it *item) isExplainedBy(c change) bool {
	switch {
	case it.Action == diff.Missing:
		return c.verb == "delete" && c == it.changes[0]
	case journal.IsScaleVerb(c.verb):
		return slices.ContainsFunc(it.Writes, func(w diff.Write) bool { return w.IsReplicas })
	}
	return !slices.ContainsFunc(strings.Fields(c.verb), func(word string) bool {
		return word == "restart" || word == "pause" || word == "resume"
	})
}

// isRecorded reports whether a field is still as the last rollout left it, of the rollouts that are no newer than the
// desired state. Unlike the time of the field's manager, this does not change if a later rollout is rolled back.
func (it *item) isRecorded(w diff.Write) bool {
	i := slices.IndexFunc(it.changes, func(c change) bool {
		return !c.startedAt.After(it.Object.DeployedAt) || c.isDesired && (w.IsReplicas || c.verb == journal.SyncVerb)
	})
	if i < 0 || it.changes[i].result == nil {
		return false
	}
	switch result, live := it.changes[i].result, it.Fingerprint; {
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
	return !w.IsEdit && (it.releaseID == "" || slices.ContainsFunc(it.changes, func(c change) bool {
		return (c.isDesired || c.result == nil) && !c.startedAt.After(cutoff) && !c.endedAt.Before(w.Time)
	}))
}
