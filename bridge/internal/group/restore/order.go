package restore

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file keeps a rollback from undoing other rollouts. A rollback never stops a rollout. It commits its claims and
// then reads those of other rollouts, as described in package deploy. If it finds a rollout, it leaves that rollout's
// objects alone. If a rollout finds the rollback, that rollout stops the rollback and waits. A scale or a restart
// runs next to a rollback instead, because they write different fields.

// otherRolloutsPageSize limits the rollouts that a rollback holds in memory at the same time.
const otherRolloutsPageSize = 25

// forEachOtherRollout calls visit for the rollouts of the same objects that are running or have ended since the target
// started. It skips the rollouts of other groups that share no member with the target.
func (r *rollbackRun) forEachOtherRollout(ctx context.Context, visit func(*journal.Record)) error {
	keys := maps.Clone(r.detail.ClaimedObjects)
	maps.Copy(keys, r.target.Detail.ClaimedObjects)
	for afterID := ""; ; {
		others, lastID, err := r.loadOtherRollouts(ctx, slices.Sorted(maps.Keys(keys)), afterID)
		if err != nil {
			return err
		}
		for _, other := range others {
			// Ignore a repetition of a successful target that changed nothing. It is not a separate change, unless
			// someone deployed it while the rollback was waiting.
			if !r.target.State.Outcome.Succeeded() || other.IsUnfinished() || other.ChangedAnything() ||
				r.report.IsResumed && other.Row.StartedAt > r.existing.Row.StartedAt ||
				!maps.Equal(other.Detail.ClaimedObjects, r.target.Detail.ClaimedObjects) {
				visit(other)
			}
		}
		if afterID = lastID; afterID == "" {
			return nil
		}
	}
}

// loadOtherRollouts returns one page for forEachOtherRollout. lastID is empty after the last page.
func (r *rollbackRun) loadOtherRollouts(ctx context.Context, keys []string, afterID string) (others []*journal.Record,
	lastID string, err error) {
	ctx, cancel := context.WithTimeout(ctx, journal.QueryTimeout)
	defer cancel()
	rows, err := r.Journal.ConcurrentRolloutsPage(ctx, keys, r.target.Row.Age+time.Since(r.startedAt), afterID,
		otherRolloutsPageSize)
	if err != nil {
		return nil, "", err
	}
	if len(rows) == otherRolloutsPageSize {
		lastID = rows[len(rows)-1].ID
	}
	rows = slices.DeleteFunc(rows, func(row store.Rollout) bool {
		return row.ID == r.RolloutID || row.Group != r.target.Row.Group && !r.mayShareMember(row)
	})
	rollbacks, err := r.Journal.FindRollbacks(ctx, rows)
	if err != nil {
		return nil, "", err
	}
	for _, row := range rows {
		other, err := r.Journal.DecodeRecord(ctx, row)
		if err != nil {
			return nil, "", err
		}
		other.Rollback, others = rollbacks[row.ID], append(others, other)
	}
	return others, lastID, nil
}

// mayShareMember reports whether another rollout may include a member that the target changed.
func (r *rollbackRun) mayShareMember(row store.Rollout) bool {
	var summary struct {
		Waves [][]string `json:"waves"`
	}
	return json.Unmarshal([]byte(row.Plan), &summary) != nil ||
		slices.ContainsFunc(slices.Concat(summary.Waves...), func(name string) bool { return r.isChanged[name] })
}

// checkOtherRollouts excludes the members in which a conflicting rollout is running, and sets newerChanges. The live
// object does not show every newer change, because another rollout may have deployed the same content.
func (r *rollbackRun) checkOtherRollouts(ctx context.Context) error {
	r.newerChanges, r.laterDesired = map[[2]string]string{}, newLaterDesiredChanges()
	r.laterScales, r.hasRunningRollout = map[[2]string]bool{}, map[string]bool{}
	superseded, own := map[string]string{}, r.target.Detail.ClaimedObjects
	err := r.forEachOtherRollout(ctx, func(other *journal.Record) {
		r.laterDesired.addRollout(r.target, other)
		if !journal.Replaces(other.Row.Verb, r.target.Row.Verb) {
			r.recordLaterScale(other)
			return
		}
		// A running rollout without a recent heartbeat counts too, because it can be resumed without another check.
		// That does not apply once it has a stop request.
		running := other.Row.State == string(rollout.Running) && (other.IsRunning() || other.Row.StopReason == "")
		conflicts := running && plan.ClaimsConflict(own, other.Detail.ClaimedObjects)
		isNewer := other.Row.StartedAt > r.target.Row.StartedAt
		name, restored := journal.Describe(other.Row), other.Rollback.RestoredMembers()
		for _, m := range other.State.Members {
			if !r.isChanged[m.Name] {
				continue
			}
			succeeded := other.State.Outcome.Succeeded() && m.Changed && m.Phase != rollout.Failed && !restored[m.Name]
			if conflicts && m.IsParticipant() {
				superseded[m.Name] = name + " is changing the same resources"
			}
			for key, digest := range other.Detail.ClaimedObjects {
				_, claimed := r.detail.ClaimedObjects[key]
				redeployed := succeeded && (isNewer || digest != "" && digest == own[key]) &&
					!r.isSyncOfTarget(other)
				if claimed && (running && m.IsParticipant() || redeployed) {
					r.newerChanges[[2]string{m.Name, key}] = name + " also deploys it"
					r.hasRunningRollout[m.Name] = r.hasRunningRollout[m.Name] || running
				}
			}
		}
	})
	if err != nil {
		return err
	}
	r.forEachPendingMember(func(m *rollback.MemberResult) {
		if m.Reason = superseded[m.Name]; m.Reason != "" {
			m.State, m.ReasonCode = rollback.MemberNotRestored, reasoncode.Superseded
			m.IsUntouched = !r.interrupted[m.Name]
		}
	})
	if r.laterStages, err = r.findLaterStages(ctx); err != nil {
		return err
	}
	return r.keepReplacementVersions(ctx)
}

func (r *rollbackRun) recordLaterScale(other *journal.Record) {
	if !journal.IsScaleVerb(other.Row.Verb) || other.Row.StartedAt <= r.target.Row.StartedAt {
		return
	}
	restored := other.Rollback.RestoredMembers()
	for _, name := range other.ChangedMembers() {
		for key := range other.Detail.ClaimedObjects {
			if !restored[name] {
				r.laterScales[[2]string{name, key}] = true
			}
		}
	}
}

// keepReplacementVersions keeps a versioned ReplicaSet if a later rollout has changed another of its versions. A
// blue/green pipeline disables or deletes the old version in a later stage, and the new version is then the only one.
func (r *rollbackRun) keepReplacementVersions(ctx context.Context) error {
	// The target has also claimed the name of each versioned object without its version.
	var versions []string
	for key := range r.detail.ClaimedObjects {
		if i := strings.LastIndex(key, "-v"); i > 0 && strings.HasPrefix(key, "replicaset/") {
			if _, versioned := r.target.Detail.ClaimedObjects[key[:i]]; versioned {
				versions = append(versions, key)
			}
		}
	}
	if len(versions) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, journal.QueryTimeout)
	defer cancel()
	rows, err := r.Journal.RecentRollouts(ctx, r.target.Row.Group, journal.MaxRollbackCandidates)
	if err != nil {
		return err
	}
	rollbacks, err := r.Journal.FindRollbacks(ctx, rows)
	if err != nil {
		return err
	}
	for _, row := range rows {
		if row.StartedAt <= r.target.Row.StartedAt || row.Verb == journal.DeployVerb ||
			row.StartedWaveCount == 0 && row.State != string(rollout.Running) {
			continue
		}
		for _, key := range versions {
			if prefix := key[strings.LastIndex(key, "/")+1:strings.LastIndex(key, "-v")] + "-v"; !strings.Contains(
				row.Target, " "+prefix) {
				continue
			}
			restored := rollbacks[row.ID].RestoredMembers()
			for member := range r.isChanged {
				if !restored[member] {
					r.newerChanges[[2]string{member, key}] = "roll back the later " + journal.Describe(row) + " first"
				}
			}
		}
	}
	return nil
}
