package groupcmd

import (
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rolloutview"
	"github.com/fairlead/fairlead/internal/english"
	"github.com/fairlead/fairlead/internal/shell"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

const rollbackHelp = `Clusters that were already changed keep the change, unless the group has autoRollback. To restore
them, run "fairlead group rollback" or an Undo Rollout stage on the group.`

func groupAbortCommand(o *cmdutil.Options) *cobra.Command {
	var id string
	abort := &cobra.Command{
		Use:   "abort GROUP [ROLLOUT]",
		Short: "Stop a group's running rollouts",
		Long: `Stop the running rollouts of a group. Changes that are in progress are allowed to finish, but no
more clusters are changed. The pipeline stage fails. The command also stops a running rollback.

If no rollout is running, the command stops the rollbacks that wait for a cluster. With ROLLOUT,
it also clears the alert for a failed rollback. If there is nothing to stop, the command succeeds.

` + rollbackHelp,
		Example: `  fairlead group abort eu-shops
  fairlead group abort eu-shops ID`,
		RunE: func(c *cobra.Command, args []string) error { return abortRollouts(o, c, args[0], id) },
	}
	acceptRolloutArgument(abort, &id)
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
			printAbortedRollouts(w, group, response, rollouts)
		case id != "" && len(rollouts) > 0:
			fmt.Fprintf(w, "Rollout %s is not running (state: %s); nothing was stopped.\n", id, rollouts[0].GetState())
		default:
			fmt.Fprintf(w, "No rollout is running in group %s; nothing was stopped.\n", group)
		}
	})
}

func printAbortedRollouts(w io.Writer, group string, response *adminv1.AbortRolloutsResponse,
	rollouts []*adminv1.Rollout) {
	for _, id := range response.GetIds() {
		effect, line := rollout.AbortEffect(response.GetEffects()[id]), "Stopping rollout "+id
		i := slices.IndexFunc(rollouts, func(r *adminv1.Rollout) bool { return r.GetId() == id })
		if effect == rollout.RollbackStopped {
			line = "Stopping the rollback of rollout " + id
		} else if i >= 0 {
			changed, total := rolloutview.CountChangedMembers(rollouts[i])
			line += fmt.Sprintf(" (%s): %d of %s changed", rolloutview.DescribeChange(rollouts[i]), changed, english.Pluralize(total, "cluster"))
		}
		fmt.Fprintf(w, "%s.\n%s\n\n", output.OneLine(line), describeAbortEffect(effect, group, id))
	}
	fmt.Fprintf(w, "Run \"fairlead group status %s --watch\" to wait for changes in flight.\n", shell.Quote(group))
}

// describeAbortEffect returns what happens to the changes of an aborted rollout, and what the user can do next.
func describeAbortEffect(effect rollout.AbortEffect, group, id string) string {
	command := `"fairlead group rollback ` + shell.Quote(group) + " " + output.OneLine(shell.Quote(id)) + `"`
	switch consequence := rolloutview.DescribeAbortEffect(effect); effect {
	case rollout.RollbackFollows:
		return consequence
	case rollout.RollbackStopped:
		return consequence + " To finish the rollback, run " + command + "."
	case rollout.ChangesKept:
		return consequence + " To restore them, run " + command + " or an Undo Rollout stage on the group."
	}
	return rollbackHelp
}
