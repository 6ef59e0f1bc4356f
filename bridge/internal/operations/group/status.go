package group

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/operations/group/diff"
	"github.com/fairlead/fairlead/bridge/internal/operations/group/rollout"
	"github.com/fairlead/fairlead/bridge/internal/store"
)

// RolloutStatus describes a rollout for the admin API. It contains no cluster messages that could quote a Secret.
type RolloutStatus struct {
	ID, Group, Verb, Target, User string
	// ExecutionID is the ID of the Spinnaker pipeline execution that started the rollout.
	ExecutionID          string
	StartedAt, UpdatedAt time.Time
	// State is a rollout.Outcome or "interrupted".
	State string
	// Reason is why the rollout did not succeed, or what it waits for.
	Reason  string
	Members []rollout.Member
	// Diff is the result of the preflight. It is nil if no dry run was started.
	Diff *diff.Report
}

// Rollouts returns the newest rollouts of a group, newest first. With an ID, it returns only that rollout.
func (g *Groups) Rollouts(ctx context.Context, group, id string, limit int) (list []RolloutStatus, err error) {
	if g.findSpec(group) == nil {
		return nil, fmt.Errorf("group %q: %w", group, ErrNoGroup)
	}
	ctx, cancel := context.WithTimeout(ctx, journalQueryTimeout)
	defer cancel()
	var rows []store.Rollout
	if id != "" {
		rows, err = g.Journal.FindRollout(ctx, id)
	} else {
		rows, err = g.Journal.RecentRollouts(ctx, group, limit)
	}
	if err != nil {
		return nil, err
	}
	for _, row := range rows {
		if row.Group != group {
			continue
		}
		row.EncryptedDetail = nil
		r, err := g.decodeRecord(ctx, row)
		if err != nil {
			return nil, err
		}
		list = append(list, RolloutStatus{
			ID: row.ID, Group: row.Group, Verb: row.Verb, Target: row.Target, User: row.User,
			ExecutionID: pipelineID(row.ExecutionHeader), StartedAt: time.Now().Add(-row.Age),
			UpdatedAt: time.Now().Add(-row.HeartbeatAge), State: row.State, Reason: r.statusReason(),
			Members: r.state.Members, Diff: r.summary.Diff,
		})
	}
	return list, nil
}

// statusReason returns one line that explains why a rollout did not succeed, or what it is waiting for.
func (r *journalRecord) statusReason() string {
	switch {
	case r.row.State == stateInterrupted:
		return "its bridge or Clouddriver stopped, and nothing resumed the rollout"
	case r.isUnfinished() && r.row.StopReason != "":
		return "stopping: " + r.row.StopReason
	case r.isUnfinished() && r.row.HeartbeatAge > rollout.LeaseTTL:
		return fmt.Sprintf("no progress from bridge %s or its Clouddriver for %s", r.row.Bridge,
			r.row.HeartbeatAge.Round(time.Second))
	case r.isUnfinished():
		return r.state.Reason
	}
	summary, _, _ := strings.Cut(strings.TrimPrefix(r.summary.Error, "group "+r.row.Group+": "), ":\n")
	return summary
}

// Abort requests a stop of a group's running rollouts, or only of the rollout with the given ID. It returns their IDs.
func (g *Groups) Abort(ctx context.Context, group, id, actor string) (ids []string, err error) {
	if g.findSpec(group) == nil {
		return nil, fmt.Errorf("group %q: %w", group, ErrNoGroup)
	}
	ctx, cancel := context.WithTimeout(ctx, journalQueryTimeout)
	defer cancel()
	rows, err := g.Journal.RunningRollouts(ctx, group)
	if err != nil {
		return nil, err
	}
	for _, row := range slices.DeleteFunc(rows, func(row store.Rollout) bool { return id != "" && row.ID != id }) {
		if err := g.Journal.StopRollout(ctx, row.ID, "aborted by "+cmp.Or(actor, "an operator")); err != nil {
			return ids, err
		}
		ids = append(ids, row.ID)
	}
	return ids, nil
}

// MarkTasksPolled implements plugin.GroupRunner. It records in the journal that Orca has polled the tasks.
func (g *Groups) MarkTasksPolled(ctx context.Context, tasks []string) error {
	ctx, cancel := context.WithTimeout(ctx, journalQueryTimeout)
	defer cancel()
	return g.Journal.RecordTaskPolls(ctx, tasks)
}
