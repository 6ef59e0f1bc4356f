package agentcmd

import (
	"cmp"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/admin/agentupgrade"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func inState(plan *adminv1.PlanAgentUpgradeResponse, state string) []*adminv1.AgentUpgrade {
	return slices.DeleteFunc(slices.Clone(plan.GetAgents()), func(a *adminv1.AgentUpgrade) bool {
		return a.GetState() != state
	})
}

func listAccounts(agents []*adminv1.AgentUpgrade) string {
	return output.OneLine(output.TruncateList(output.Names(agents, func(a *adminv1.AgentUpgrade) string {
		return cmp.Or(a.GetAccount(), a.GetAgent())
	})))
}

// printUpgrade prints a table, the problems, and a summary. Unless wide is set, the table omits current agents, and
// pending agents after an upgrade.
func printUpgrade(w io.Writer, plan *adminv1.PlanAgentUpgradeResponse, dryRun, wide bool) {
	var rows []*adminv1.AgentUpgrade
	var counts []string
	for _, state := range []string{agentupgrade.StateCurrent, agentupgrade.StateUpgraded, agentupgrade.StatePending,
		agentupgrade.StateSkipped, agentupgrade.StateFailed} {
		agents := inState(plan, state)
		if len(agents) > 0 {
			counts = append(counts, fmt.Sprintf("%d %s", len(agents), state))
		}
		if wide || state != agentupgrade.StateCurrent && (dryRun || state != agentupgrade.StatePending) {
			rows = append(rows, agents...)
		}
	}
	if len(rows) > 0 {
		output.PrintRow(w, "ACCOUNT", "AGENT", "FROM", "TARGET IMAGE", "STATE", "REASON")
		for _, a := range rows {
			output.PrintRow(w, a.GetAccount(), cmp.Or(path.Join(a.GetNamespace(), a.GetDeployment()), a.GetAgent()),
				a.GetPreviousVersion(), a.GetImage(), a.GetState(), a.GetReasonCode())
		}
		fmt.Fprintln(w)
	}
	printProblems(w, rows)
	fmt.Fprintf(w, "Target version %s: %s.\n", plan.GetVersion(), cmp.Or(strings.Join(counts, ", "), "no agents"))
	if dryRun {
		fmt.Fprintln(w, "Dry run: nothing was changed.")
	}
}

// printProblems prints each distinct message and command once.
func printProblems(w io.Writer, agents []*adminv1.AgentUpgrade) {
	var order []string
	affected := map[string][]*adminv1.AgentUpgrade{}
	for _, a := range agents {
		if a.GetMessage() == "" {
			continue
		}
		text := output.OneLine(a.GetMessage())
		if a.GetCommand() != "" {
			text += "\n  " + output.OneLine(a.GetCommand())
		}
		if affected[text] == nil {
			order = append(order, text)
		}
		affected[text] = append(affected[text], a)
	}
	for _, text := range order {
		fmt.Fprintf(w, "%s: %s\n", listAccounts(affected[text]), text)
		for _, line := range affected[text][0].GetLogLines() {
			fmt.Fprintln(w, "  log: "+output.OneLine(line))
		}
		fmt.Fprintln(w)
	}
}
