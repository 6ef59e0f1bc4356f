package journal

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// MaxRollbackCandidates limits the rollouts that are searched for the newest one that changed something.
const MaxRollbackCandidates = 100

// StageWaitTTL is how long after its success a rollout can still be stopped by its stage.
const StageWaitTTL = time.Hour

// RollbackID returns the ID of a rollout's rollback in the journal. A rollout therefore has at most one rollback.
func RollbackID(rolloutID string) string {
	sum := sha256.Sum256([]byte(store.RollbackVerb + "/" + rolloutID))
	return hex.EncodeToString(sum[:16])
}

// FindRollbacks returns the rollbacks of the given rollouts, by the ID of the rollout.
func (j *Journal) FindRollbacks(ctx context.Context, rollouts []store.Rollout) (map[string]*rollback.Report, error) {
	var ids []string
	for _, row := range rollouts {
		if row.StartedWaveCount > 0 && row.State != string(rollout.Running) {
			ids = append(ids, RollbackID(row.ID))
		}
	}
	if len(ids) == 0 {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, QueryTimeout)
	defer cancel()
	rows, err := j.RolloutsByID(ctx, ids)
	reports := map[string]*rollback.Report{}
	for _, row := range rows {
		if report := DecodeRollback(row); report != nil {
			reports[report.RolloutID] = report
		}
	}
	return reports, err
}

// DecodeRollback returns the report in a row of the journal, or nil if the row is not a rollback.
func DecodeRollback(row store.Rollout) *rollback.Report {
	var summary Summary
	if row.Verb != store.RollbackVerb || json.Unmarshal([]byte(row.Plan), &summary) != nil {
		return nil
	}
	return summary.Rollback
}

// NeedsRollback reports whether a rollout has ended in a state in which autoRollback applies.
func NeedsRollback(row store.Rollout) bool {
	return (row.State == string(rollout.Stopped) || row.State == StateInterrupted) && !IsInterruptedSync(row)
}

// IsInterruptedSync reports whether a sync has not succeeded only because something interrupted it. Its members have
// the group's release, so the sync is repeated instead of rolled back.
func IsInterruptedSync(row store.Rollout) bool {
	var summary Summary
	return row.Verb == history.SyncVerb &&
		StopRequest(row.StopCode, row.StopReason).ReasonCode != reasoncode.Aborted &&
		json.Unmarshal([]byte(row.Plan), &summary) == nil && summary.State != nil && summary.State.WasInterrupted()
}

// ReviseReport replaces the report of an incomplete rollback. It returns ErrTakenOver if the row has changed since it
// was read.
func (j *Journal) ReviseReport(ctx context.Context, row store.Rollout, report *rollback.Report) error {
	ctx, cancel := context.WithTimeout(ctx, QueryTimeout)
	defer cancel()
	var summary Summary
	if err := json.Unmarshal([]byte(row.Plan), &summary); err != nil {
		return err
	}
	summary.Rollback = report
	content, err := json.Marshal(summary)
	if err != nil {
		return err
	}
	lease := j.NewLease(row)
	lease.Row.Plan = string(content)
	return lease.verify(j.ReviseRollback(ctx, lease.Row, row.Owner))
}
