package groupcmd

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	"github.com/fairlead/fairlead/bridge/internal/operations/group/diff"
	"github.com/fairlead/fairlead/bridge/internal/operations/group/plan"
	"github.com/fairlead/fairlead/bridge/internal/operations/group/rollback"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func groupRollbackCommand(o *cmdutil.Options) *cobra.Command {
	request, confirmed := &adminv1.RollBackRolloutRequest{}, false
	command := &cobra.Command{
		Use:   "rollback GROUP [ROLLOUT]",
		Short: "Restore the clusters that a rollout changed",
		Long: `Roll back a rollout. Each cluster that the rollout changed gets back the resources that it had
before, and the resources that the rollout created are removed. Resources that hold data, Jobs, and
resources with a newer change are left as they are and listed. See docs/group-rollback.md.

ROLLOUT is an ID from "fairlead group show". The default is the newest rollout that changed
something. Running the command again retries what was not restored; it never goes further back. If
the command is interrupted, the rollback continues. To stop it, run "fairlead group abort".

The exit code is 0 only if every changed cluster was restored and is healthy.`,
		Example: `  fairlead group rollback eu-shops --dry-run
  fairlead group rollback eu-shops --yes
  fairlead group rollback eu-shops ID --yes -o json`,
		Args: cmdutil.RangeArgs(1, 2),
		RunE: func(c *cobra.Command, args []string) error {
			if request.Group = args[0]; len(args) > 1 {
				if request.Id = args[1]; request.Id == "" {
					return cmdutil.UsageErrorf("ROLLOUT is empty; omit it to roll back the newest rollout")
				}
			}
			if !confirmed && !request.GetDryRun() {
				return cmdutil.UsageErrorf("a rollback changes and deletes resources in the clusters of group %s; "+
					"add --yes to confirm or --dry-run to preview", args[0])
			}
			return rollBack(o, c, request)
		},
	}
	command.Flags().BoolVar(&confirmed, "yes", false, "confirm the rollback")
	command.Flags().BoolVar(&request.DryRun, "dry-run", false,
		"show what would be rolled back and validate it in each cluster, without changing anything")
	command.Flags().BoolVar(&request.AllowPartial, "allow-partial", false,
		"roll back the other clusters if the previous state of some clusters is missing")
	return command
}

func rollBack(o *cmdutil.Options, c *cobra.Command, request *adminv1.RollBackRolloutRequest) error {
	o.ProgressMessage = "rolling back group " + request.GetGroup()
	response, err := cmdutil.Call(o, c, cmdutil.AdminClient.RollBackRollout, request)
	if exitErr := new(cmdutil.ExitError); errors.As(err, &exitErr) &&
		strings.Contains(exitErr.Message, "no such group") {
		return groupNotFoundError(request.GetGroup())
	}
	if err != nil {
		return err
	}
	r := response.GetRollout()
	// The dry run of a running rollback returns its progress instead of a prediction.
	isPrediction := request.GetDryRun() && !isRollingBack(r)
	err = o.Print(c.OutOrStdout(), response, func(w io.Writer) {
		switch members := r.GetRollback().GetMembers(); {
		case !slices.ContainsFunc(members, func(m *adminv1.Rollback_Member) bool { return !m.GetFromEarlierRun() }):
			fmt.Fprint(w, "This rollout was already rolled back; nothing was changed.\n\n")
			isPrediction = false
		case request.GetDryRun():
			fmt.Fprint(w, "Dry run: nothing was changed.\n\n")
		}
		output.PrintRow(w, "ROLLOUT", r.GetId())
		output.PrintRow(w, "CHANGE", DescribeChange(r))
		printRollback(o, w, r.GetRollback(), isPrediction)
	})
	return errors.Join(err, rollbackError(r, isPrediction))
}

// rollbackError returns an error that names the members that are not restored or not healthy, or nil if there are none.
func rollbackError(r *adminv1.Rollout, isPrediction bool) error {
	problems := ""
	for _, state := range []rollback.MemberState{
		rollback.MemberNotRestored, rollback.MemberUnhealthy, rollback.MemberPending,
	} {
		var accounts []string
		for _, m := range r.GetRollback().GetMembers() {
			if m.GetState() == string(state) {
				accounts = append(accounts, m.GetAccount())
			}
		}
		if len(accounts) > 0 {
			problems += "; " + describeResult(string(state), false, isPrediction) + ": " + output.TruncateList(accounts)
		}
	}
	if problems == "" && r.GetRollback().GetState() != string(rollback.Incomplete) {
		return nil
	}
	return fmt.Errorf("rollout %s: %s%s", r.GetId(), r.GetRollback().GetSummary(), problems)
}

// describeResult returns the state of a member or a resource in the tense that applies.
func describeResult(state string, isFromEarlierRun, isPrediction bool) string {
	switch {
	case isFromEarlierRun && (state == string(rollback.Restored) || state == string(rollback.Removed)):
		return "already " + state
	case isFromEarlierRun || !isPrediction:
		return state
	case state == string(rollback.Failed):
		return "would fail"
	case state == string(rollback.MemberNotRestored):
		return "would not be restored"
	}
	return "would be " + state
}

func isRollingBack(r *adminv1.Rollout) bool {
	state := rollback.State(r.GetRollback().GetState())
	return state == rollback.Pending || state == rollback.Running
}

// describeState returns the state of a rollout together with the state of its rollback.
func describeState(r *adminv1.Rollout) string {
	switch {
	case r.GetRollback() == nil:
		return r.GetState()
	case isRollingBack(r):
		return r.GetState() + ", rolling back"
	case r.GetRollback().GetState() == string(rollback.Complete):
		return r.GetState() + ", rolled back"
	}
	return r.GetState() + ", rollback incomplete"
}

// describeLastRollback returns the summary of the rollback of a group's newest rollout, or "" if there is none.
func describeLastRollback(g *adminv1.Group) string {
	if g.GetLast().GetRollback() == "" {
		return ""
	}
	return "last rollout: " + g.GetLast().GetRollback()
}

// printRollback prints the result for each resource. Members with the same result share a row, unless the output is
// wide. isPrediction is true for the result of a dry run.
func printRollback(o *cmdutil.Options, w io.Writer, r *adminv1.Rollback, isPrediction bool) {
	summary := r.GetSummary()
	switch {
	case isPrediction:
	case r.GetAutomatic():
		summary += " (automatic)"
	case r.GetUser() != "":
		summary += " (by " + r.GetUser() + ")"
	}
	output.PrintRow(w, "ROLLBACK", summary)
	type result struct{ onlyAccount, resource, state, reason string }
	var results []result
	accounts := map[result][]string{}
	add := func(account string, key result) {
		if o.IsWide() {
			key.onlyAccount = account
		}
		if accounts[key] == nil {
			results = append(results, key)
		}
		accounts[key] = append(accounts[key], account)
	}
	for _, m := range r.GetMembers() {
		if m.GetReason() != "" || len(m.GetResources()) == 0 {
			add(m.GetAccount(), result{state: describeResult(m.GetState(), m.GetFromEarlierRun(), isPrediction),
				reason: m.GetReason()})
		}
		for _, resource := range m.GetResources() {
			name := diff.FormatRef(plan.Ref{Kind: resource.GetKind(), Namespace: resource.GetNamespace(),
				Name: resource.GetName()})
			state := describeResult(resource.GetState(), resource.GetFromEarlierRun(), isPrediction)
			add(m.GetAccount(), result{resource: name, state: state, reason: resource.GetReason()})
		}
	}
	if len(results) == 0 {
		return
	}
	fmt.Fprintln(w)
	output.PrintRow(w, "MEMBERS", "RESOURCE", "RESULT", "REASON")
	for _, key := range results {
		output.PrintRow(w, output.TruncateList(accounts[key]), key.resource, key.state, key.reason)
	}
	if r.GetNextStep() != "" {
		fmt.Fprintln(w, "\nNote: "+output.OneLine(r.GetNextStep()))
	}
}
