// Package groupcmd implements "fairlead group", which manages groups and their rollouts.
package groupcmd

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// NewCommand returns the "group" command.
func NewCommand(o *cmdutil.Options) *cobra.Command {
	group := &cobra.Command{
		Use:   "group",
		Short: "Manage groups of clusters and their rollouts",
		Long: `Manage groups of clusters and their rollouts.

Groups are optional. A group is a Spinnaker account that deploys to many clusters in waves. Define
groups in the bridge configuration (accounts.groups) or with "fairlead group create".
See docs/groups/README.md.`,
	}
	group.AddCommand(groupListCommand(o), groupSetCommand(o), groupDeleteCommand(o), groupSyncCommand(o),
		groupShowCommand(o), groupStatusCommand(o), groupAbortCommand(o), groupRollbackCommand(o),
		groupDriftCommand(o), groupResetCommand(o), groupCreateCommand(o), groupEditCommand(o))
	return group
}

func groupListCommand(o *cmdutil.Options) *cobra.Command {
	return cmdutil.WithNameOutput(&cobra.Command{
		Use:     "list",
		Aliases: []string{"ls"},
		Short:   "List groups and their waves",
		Example: `  fairlead group list
  fairlead group list -o name`,
		Args: cmdutil.RangeArgs(0, 0),
		RunE: func(c *cobra.Command, _ []string) error {
			response, err := cmdutil.Call(o, c, cmdutil.AdminClient.ListGroups, &adminv1.ListGroupsRequest{})
			if err != nil {
				return err
			}
			names := output.Names(response.GetGroups(), (*adminv1.Group).GetName)
			return o.PrintList(c.OutOrStdout(), response, names, func(w io.Writer) {
				printGroups(w, response.GetGroups())
				if reason := response.GetStopped(); reason != "" {
					fmt.Fprintln(w, "\nWarning: "+reason+".")
				}
			})
		},
	})
}

func groupResetCommand(o *cmdutil.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "reset",
		Short: "Reset the circuit breaker that stops all groups",
		Long: `Reset the circuit breaker. The circuit breaker stops rollouts in all groups when changes fail in too
many accounts (accounts.circuitBreakerPercent). A reset clears the failure count, so you can deploy
a fix.
Rollbacks do not need a reset.`,
		Example: `  fairlead group reset`,
		Args:    cmdutil.RangeArgs(0, 0),
		RunE: func(c *cobra.Command, _ []string) error {
			if _, err := cmdutil.Call(o, c, cmdutil.AdminClient.ReleaseGroups,
				&adminv1.ReleaseGroupsRequest{}); err != nil {
				return err
			}
			fmt.Fprintln(c.OutOrStdout(), "Reset the circuit breaker. Groups accept changes again.")
			return nil
		},
	}
}

func printGroups(w io.Writer, list []*adminv1.Group) {
	if len(list) == 0 {
		fmt.Fprintln(w, `No groups found. Run "fairlead group create" to create one (see docs/groups/README.md).`)
		return
	}
	output.PrintRow(w, "GROUP", "ACCOUNTS", "WAVES", "SOURCE", "PROBLEM")
	for _, g := range list {
		accounts, waves := 0, make([]string, len(g.GetWaves()))
		for i, wave := range g.GetWaves() {
			n := len(wave.GetAccounts())
			accounts, waves[i] = accounts+n, fmt.Sprint(n)
			if n == 1 {
				waves[i] = wave.GetAccounts()[0]
			}
			waves[i] += describeWaveSettings(wave)
		}
		output.PrintRow(w, g.GetName(), fmt.Sprint(accounts), strings.Join(waves, ", then "),
			cmp.Or(g.GetActor(), "configuration"), describeProblems(g))
	}
}
