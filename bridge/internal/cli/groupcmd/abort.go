package groupcmd

import (
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	"github.com/fairlead/fairlead/internal/shell"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

const rollbackHelp = `Clusters that were already changed keep the change, unless the group has autoRollback. To restore
them, run "fairlead group rollback" or an Undo Rollout stage on the group.`

func groupAbortCommand(o *cmdutil.Options) *cobra.Command {
	var id string
	abort := &cobra.Command{
		Use:   "abort GROUP",
		Short: "Stop a group's running rollouts",
		Long: `Stop the running rollouts of a group. Changes that are in progress are allowed to finish, but no
more clusters are changed. The pipeline stage fails. If no rollout is running, the command succeeds
and does nothing. The command also stops a running rollback.

` + rollbackHelp,
		Example: `  fairlead group abort eu-shops
  fairlead group abort eu-shops --rollout ID`,
		Args: cmdutil.RangeArgs(1, 1),
		RunE: func(c *cobra.Command, args []string) error { return abortRollouts(o, c, args[0], id) },
	}
	abort.Flags().StringVar(&id, "rollout", "", "stop only the rollout with this ID")
	return abort
}

func abortRollouts(o *cmdutil.Options, c *cobra.Command, group, id string) error {
	// Abort before listing the rollouts, so that a slow or failed list request cannot delay or prevent the abort.
	response, err := cmdutil.Call(o, c, cmdutil.AdminClient.AbortRollouts, &adminv1.AbortRolloutsRequest{Group: group,
		Id: id})
	if err != nil {
		return explainNotFound(err, group, id)
	}
	rollouts, err := listRollouts(c.Context(), o, group, id)
	if err != nil && id != "" && len(response.GetIds()) == 0 {
		return err // Report a mistyped ID, which would otherwise look like a finished rollout.
	}
	return o.Print(c.OutOrStdout(), response, func(w io.Writer) {
		switch {
		case len(response.GetIds()) > 0:
			printAbortedRollouts(w, group, response.GetIds(), rollouts)
		case id != "" && len(rollouts) > 0:
			fmt.Fprintf(w, "Rollout %s is not running (state: %s); nothing was stopped.\n", id, rollouts[0].GetState())
		default:
			fmt.Fprintf(w, "No rollout is running in group %s; nothing was stopped.\n", group)
		}
	})
}

func printAbortedRollouts(w io.Writer, group string, ids []string, rollouts []*adminv1.Rollout) {
	for _, id := range ids {
		line := "Stopping rollout " + id
		if i := slices.IndexFunc(rollouts, func(r *adminv1.Rollout) bool { return r.GetId() == id }); i >= 0 {
			changed, total := countChangedMembers(rollouts[i])
			line += fmt.Sprintf(" (%s): %d of %s changed", DescribeChange(rollouts[i]), changed, output.Pluralize(total, "cluster"))
		}
		fmt.Fprintln(w, output.OneLine(line)+".")
	}
	fmt.Fprintf(w, "\n%s\nRun \"fairlead group status %s --watch\" to wait for changes in flight.\n", rollbackHelp,
		shell.Quote(group))
}
