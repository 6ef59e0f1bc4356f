package migratecmd

import (
	"fmt"
	"io"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	"github.com/fairlead/fairlead/internal/english"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// The two commands share their output, but "adopt" moves accounts, and only "migrate armory" migrates them.
const (
	wordMoved     = "moved"
	wordMovedBack = "moved back"
	wordMigrated  = "migrated"
)

// planCounts is the number of ready, already migrated and blocked accounts in a migration plan.
type planCounts struct{ ready, migrated, blocked int }

func countPlanStatuses(plan *adminv1.PlanMigrationResponse) (counts planCounts) {
	for _, s := range plan.GetSteps() {
		switch s.GetVerdict() {
		case "ready":
			counts.ready++
		case "here":
			counts.migrated++
		case "blocked":
			counts.blocked++
		}
	}
	return counts
}

func (n planCounts) print(w io.Writer, doneWord string) {
	fmt.Fprintf(w, "\n%d ready, %d already %s, %d blocked.\n", n.ready, n.migrated, doneWord, n.blocked)
}

// blockedError returns the error for a plan with blocked accounts, or nil if no account is blocked.
func (n planCounts) blockedError() error {
	if n.blocked == 0 {
		return nil
	}
	return cmdutil.NewError(cmdutil.ExitCheckFailed,
		english.Pluralize(n.blocked, "account")+" blocked; --apply skips blocked accounts")
}

// printPlanTable writes one row for each account. It writes nothing for an empty plan.
func printPlanTable(w io.Writer, plan *adminv1.PlanMigrationResponse, doneWord string) {
	if len(plan.GetSteps()) > 0 {
		output.PrintRow(w, "ACCOUNT", "PLAN", "CURRENT", "TARGET")
	}
	for _, s := range plan.GetSteps() {
		output.PrintRow(w, s.GetAccount(), planStatusLabel(s.GetVerdict(), doneWord), s.GetNow(), s.GetBecomes())
	}
}

// planStatusLabel converts an account's status in a plan (MigrationStep.Verdict) to the text that tables show. JSON
// output keeps the original value for compatibility.
func planStatusLabel(status, doneWord string) string {
	if status == "here" {
		return doneWord
	}
	return status
}
