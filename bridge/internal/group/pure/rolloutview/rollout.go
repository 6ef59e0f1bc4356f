// Package rolloutview folds and describes the rollouts that the admin API returns, so that the CLI and the console use
// the same rules and words. It is pure, and does not escape text: that is up to the caller.
package rolloutview

import (
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// States returns all values of Rollout.state.
func States() []string {
	return []string{string(rollout.Running), string(rollout.Complete), string(rollout.Partial),
		string(rollout.Stopped), string(rollout.Rejected), "interrupted"}
}

// IsRunning reports whether a rollout or its rollback has not ended yet.
func IsRunning(r *adminv1.Rollout) bool {
	return r.GetState() == string(rollout.Running) || IsRollingBack(r)
}

// IsRollingBack reports whether the rollback of a rollout is running or is about to start.
func IsRollingBack(r *adminv1.Rollout) bool {
	state := rollback.State(r.GetRollback().GetState())
	return state == rollback.Pending || state == rollback.Running
}

// DescribeChange returns what a rollout does, such as "deploy shop/Deployment web".
func DescribeChange(r *adminv1.Rollout) string {
	return strings.TrimSpace(r.GetVerb() + " " + r.GetTarget())
}

// DescribeState returns the state of a rollout together with the state of its rollback.
func DescribeState(r *adminv1.Rollout) string {
	switch {
	case r.GetRollback() == nil:
		return r.GetState()
	case IsRollingBack(r):
		return r.GetState() + ", rolling back"
	case r.GetRollback().GetState() == string(rollback.Complete):
		return r.GetState() + ", rolled back"
	case r.GetAbortEffect() == string(rollout.RollbackStopped): // The rollback has ended, but will resume.
		return r.GetState() + ", rollback waiting"
	}
	return r.GetState() + ", rollback incomplete"
}

// CountChangedMembers returns the number of members that have, or may have, the change, and the number of all members.
func CountChangedMembers(r *adminv1.Rollout) (changed, total int) {
	for _, wave := range r.GetWaves() {
		for _, m := range wave.GetMembers() {
			if total++; m.GetChanged() {
				changed++
			}
		}
	}
	return changed, total + len(r.GetWithoutWave())
}

// Milliseconds converts a duration of the admin API.
func Milliseconds(n uint32) time.Duration { return time.Duration(n) * time.Millisecond }

// IsSoaking reports whether the soak of a wave is in progress.
func IsSoaking(wave *adminv1.Rollout_Wave) bool {
	return slices.ContainsFunc(wave.GetMembers(), func(m *adminv1.Rollout_Member) bool {
		return m.GetState() == string(rollout.Soaking)
	})
}

// DescribeSoak returns the progress of a wave's soak, such as "5m0s, completed" or "3m30s of 5m0s left".
func DescribeSoak(r *adminv1.Rollout, wave *adminv1.Rollout_Wave) string {
	soak := Milliseconds(wave.GetSoakMs())
	switch {
	case IsSoaking(wave):
		return rollout.DescribeSoakLeft(Milliseconds(wave.GetSoakLeftMs()), soak)
	case wave.GetSoakLeftMs() == 0:
		return soak.String() + ", completed"
	case r.GetState() == string(rollout.Running) && slices.ContainsFunc(wave.GetMembers(),
		func(m *adminv1.Rollout_Member) bool { return m.GetState() != string(rollout.Failed) }):
		return soak.String() + ", not started"
	}
	return soak.String() + ", not completed"
}

// DescribeAbortEffect returns what happens to the changes of an aborted rollout, in whole sentences.
func DescribeAbortEffect(effect rollout.AbortEffect) string {
	switch effect {
	case rollout.RollbackFollows:
		return "The changed clusters will be rolled back automatically. A second abort would stop that rollback."
	case rollout.RollbackStopped:
		return "Clusters that are not restored yet keep the change."
	case rollout.ChangesKept:
		return "The changed clusters keep the change."
	}
	return "Clusters that were already changed keep the change, unless the group has autoRollback."
}
