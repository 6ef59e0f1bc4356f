package console

import (
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

const (
	// recentChangePeriod is the age of the oldest change on the home page.
	recentChangePeriod = 24 * time.Hour
	// maxRecentChanges limits the changes on the home page. They are selected from the newest maxChangeCandidates
	// audit log entries and as many operations.
	maxRecentChanges, maxChangeCandidates = 10, 200
	// maxRecentRollouts limits the rollouts on the home page and above the operation history.
	maxRecentRollouts = 5
)

// recentChange is a change of a cluster or of Fairlead's own state.
type recentChange struct {
	Key, Action, Target, Account, User string
	// URL and Outcome are set only for an operation.
	URL, Outcome string
	At           *timestamppb.Timestamp
}

// recentChanges merges audit log entries and mutating operations, newest first. It omits the operations of rollouts,
// which have their own list.
func recentChanges(entries []*adminv1.AuditEntry, operations []*adminv1.Operation) (list []recentChange) {
	for _, e := range entries {
		if isEffectiveChange(e) {
			list = append(list, recentChange{Key: "audit " + formatNumber(e.GetId()), At: e.GetAt(),
				Action: auditActionLabel(e.GetAction()), Target: e.GetTarget(), User: e.GetActor()})
		}
	}
	for _, o := range operations {
		if o.GetGroup() == "" {
			list = append(list, recentChange{Key: o.GetId(), At: o.GetReceived(), Action: verbLabel(o.GetVerb()),
				Target: targetLabel(o.GetTarget()), Account: o.GetAccount(), User: o.GetUser(),
				Outcome: displayOutcome(o),
				URL:     pagePath("operations", o.GetId())})
		}
	}
	slices.SortStableFunc(list, func(a, b recentChange) int { return b.At.AsTime().Compare(a.At.AsTime()) })
	return list[:min(len(list), maxRecentChanges)]
}

// isEffectiveChange reports whether an audit log entry changed something. The log also has failed requests, dry runs,
// sensitive reads and retries. A kubectl command that changes a cluster appears as an operation instead.
func isEffectiveChange(e *adminv1.AuditEntry) bool {
	switch e.GetAction() {
	case "account.diff", "account.execute", "agent.plan", "authority.show", "dynamic.due", "dynamic.no agent",
		"group.drift", "login", "support.bundle":
		return false
	case "log.level":
		return e.GetOutcome() == "ok" && e.GetTarget() != ""
	}
	return e.GetOutcome() == "ok" && !e.GetDryRun()
}
