package groupcmd

import (
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rolloutview"
	"github.com/fairlead/fairlead/internal/reasoncode"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func groupRollbackCommand(o *cmdutil.Options) *cobra.Command {
	request, confirmed := &adminv1.RollBackRolloutRequest{}, false
	command := &cobra.Command{
		Use:   "rollback GROUP [ROLLOUT]",
		Short: "Restore the clusters that a rollout changed",
		Long: `Roll back a rollout. Each cluster that the rollout changed gets back the resources that it had
before, and the resources that the rollout created are removed. Resources that are not shown to be
safe to delete are kept and listed. A cluster in which a resource was edited since is left as it is.
The dry run lists every deletion. See docs/groups/rollbacks.md.

ROLLOUT is an ID from "fairlead group show". The default is the newest rollout that changed
something. Running the command again retries what was not restored; it never goes further back. If
the command is interrupted, the rollback continues. To stop it, run "fairlead group abort".
An unavailable or frozen cluster is restored automatically if it returns within 24 hours.

The exit code is 0 only if every changed cluster was restored and is healthy.`,
		Example: `  fairlead group rollback eu-shops --dry-run
  fairlead group rollback eu-shops --yes
  fairlead group rollback eu-shops ID --yes -o json`,
		RunE: func(c *cobra.Command, args []string) error {
			request.Group = args[0]
			if c.Flags().Changed("rollout") && request.GetId() == "" {
				return cmdutil.UsageErrorf("--rollout is empty; omit it to roll back the newest rollout")
			}
			if !confirmed && !request.GetDryRun() {
				return cmdutil.UsageErrorf("a rollback changes and deletes resources in the clusters of group %s; "+
					"add --yes to confirm or --dry-run to preview", args[0])
			}
			return rollBack(o, c, request)
		},
	}
	acceptRolloutArgument(command, &request.Id)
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
	if exitErr := new(cmdutil.ExitError); errors.As(err, &exitErr) && exitErr.Reason == reasoncode.GroupNotFound {
		return groupNotFoundError(request.GetGroup())
	}
	if err != nil {
		return err
	}
	r := response.GetRollout()
	// The dry run of a running rollback returns its progress instead of a prediction.
	isPrediction := request.GetDryRun() && !rolloutview.IsRollingBack(r)
	err = o.Print(c.OutOrStdout(), response, func(w io.Writer) {
		switch {
		case rolloutview.WasRolledBackEarlier(r.GetRollback()):
			fmt.Fprint(w, "This rollout was already rolled back; nothing was changed.\n\n")
			isPrediction = false
		case request.GetDryRun():
			fmt.Fprint(w, "Dry run: nothing was changed.\n\n")
		}
		output.PrintRow(w, "ROLLOUT", r.GetId())
		output.PrintRow(w, "CHANGE", rolloutview.DescribeChange(r))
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
			problems += "; " + rolloutview.DescribeResult(string(state), false, isPrediction) + ": " + output.TruncateList(accounts)
		}
	}
	if problems == "" && r.GetRollback().GetState() != string(rollback.Incomplete) {
		return nil
	}
	return fmt.Errorf("rollout %s: %s%s", r.GetId(), r.GetRollback().GetSummary(), problems)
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
	output.PrintRow(w, "ROLLBACK", rolloutview.DescribeRollback(r, isPrediction))
	results := rolloutview.FoldRollback(r, isPrediction, o.IsWide())
	if len(results) == 0 {
		return
	}
	fmt.Fprintln(w)
	output.PrintRow(w, "MEMBERS", "RESOURCE", "RESULT", "REASON")
	for _, result := range results {
		output.PrintRow(w, output.TruncateList(result.Names), result.Resource, result.Text, result.Reason)
	}
	if r.GetNextStep() != "" {
		fmt.Fprintln(w, "\nNote: "+output.OneLine(r.GetNextStep()))
	}
}
