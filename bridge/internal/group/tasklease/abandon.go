package tasklease

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/internal/english"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/shell"
	"github.com/fairlead/fairlead/internal/truncate"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

// maxListedMembers limits the clusters that the error of a stage names.
const maxListedMembers = 20

// Abandon stops a rollout whose task cannot continue, and returns the error for its stage.
func (l *Leases) Abandon(ctx context.Context,
	m *clouddriverv1.AbandonRolloutRequest) (*clouddriverv1.AbandonRolloutResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, journal.QueryTimeout)
	defer cancel()
	reason := "Clouddriver stopped, and the rollout cannot be resumed: " +
		truncate.Message(m.GetReason(), member.MaxReasonLength)
	if err := l.Journal.StopRollout(ctx, m.GetRollout(), reasoncode.Interrupted, reason); err != nil {
		return nil, err
	}
	rows, err := l.Journal.RolloutsByID(ctx, []string{m.GetRollout()})
	if err != nil || len(rows) == 0 {
		return &clouddriverv1.AbandonRolloutResponse{Error: reason + "; the rollout changed nothing"}, err
	}
	reports, err := l.Journal.FindRollbacks(ctx, rows)
	row := rows[0]
	return &clouddriverv1.AbandonRolloutResponse{Error: fmt.Sprintf(
		"group %s: %s\n%s\nsee \"fairlead group status %s --rollout %s\"",
		row.Group, reason, describeFleet(row, reports[row.ID]), shell.Quote(row.Group), row.ID)}, err
}

// describeFleet returns what a rollout has changed. It decrypts nothing, because the key may be the problem.
func describeFleet(row store.Rollout, report *rollback.Report) string {
	var summary journal.Summary
	if json.Unmarshal([]byte(row.Plan), &summary) != nil || summary.State == nil {
		return "the record of the rollout is unreadable, so any cluster may have been changed"
	}
	var changed []string
	for _, m := range summary.State.Members {
		if m.Changed {
			changed = append(changed, fmt.Sprintf("%s (%s)", m.Name, m.Phase))
		}
	}
	if len(changed) == 0 {
		return "no cluster was changed"
	}
	text := fmt.Sprintf("%d of %d clusters changed: %s\n", len(changed), len(summary.State.Members),
		english.List(changed, maxListedMembers))
	switch {
	case report != nil:
		return text + report.Summary()
	case summary.State.Outcome.Succeeded():
		return text + "the rollout succeeded and is not rolled back, but the stage has no outputs; run the stage again"
	case summary.AutoRollback != nil && *summary.AutoRollback:
		return text + "autoRollback restores the changed clusters"
	}
	return text + "the changed clusters keep the change"
}
