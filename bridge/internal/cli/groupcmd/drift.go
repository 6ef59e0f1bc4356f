package groupcmd

import (
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/diffcmd"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/shell"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func groupDriftCommand(o *cmdutil.Options) *cobra.Command {
	request := &adminv1.GetGroupDriftRequest{}
	drift := &cobra.Command{
		Use:   "drift GROUP",
		Short: "Show live resources that differ from the group's last deployed state",
		Long: `Show live resources that differ from the group's last deployed state, for example after "kubectl set
image", "kubectl edit" or a deletion. Each line shows the deployed value, the live value, and the
field manager that changed it. The command changes nothing.

Fields that no deploy has set are ignored, as are replicas that an autoscaler controls and
the effects of defaults and mutating webhooks.

The exit code is 0 if there is no drift, and 1 if there is drift. It is greater than 1 if an error
occurred, or if any cluster or resource could not be checked.`,
		Example: `  fairlead group drift eu-shops
  fairlead group drift eu-shops --account shop-eu-18 -o json`,
		Args: cmdutil.RangeArgs(1, 1),
		RunE: func(c *cobra.Command, args []string) error {
			request.Group = args[0]
			o.ProgressMessage = "checking group " + args[0] + " for drift"
			response, err := cmdutil.Call(o, c, cmdutil.AdminClient.GetGroupDrift, request)
			var behind []*adminv1.BehindMembers
			if response.GetDiff().GetHasChanges() {
				behind = listBehind(o, c, request.GetGroup())
			}
			if err == nil {
				err = o.Print(c.OutOrStdout(), response, func(w io.Writer) {
					diffcmd.Print(w, response.GetDiff(), "drift", o.IsWide())
					printDriftAdvice(w, request, response.GetDiff(), behind)
				})
			}
			printBehind(o.StatusWriter(c), behind)
			return diffcmd.ExitError(o, response.GetDiff(), err)
		},
	}
	drift.Flags().StringArrayVar(&request.Accounts, "account", nil, "check only this account; can be repeated")
	return drift
}

// hasAddedFields reports whether a sync would leave a member that is behind without the fields that others have.
// Only such fields give an unchanged resource a note.
func hasAddedFields(d *adminv1.Diff) bool {
	for _, resource := range d.GetResources() {
		for _, v := range resource.GetVariants() {
			if v.GetAction() == string(diff.Unchanged) && v.GetNote() != "" {
				return true
			}
		}
	}
	return false
}

// printDriftAdvice prints the commands that sync the accounts that were checked, unless a member that is behind needs
// another step. --overwrite would skip the check that protects that member.
func printDriftAdvice(w io.Writer, request *adminv1.GetGroupDriftRequest, d *adminv1.Diff,
	behind []*adminv1.BehindMembers) {
	switch {
	case !d.GetHasChanges():
		return
	case hasAddedFields(d):
		fmt.Fprintln(w, "No sync copies the added fields. To keep them, deploy them through the group.")
		return
	case slices.ContainsFunc(behind, func(b *adminv1.BehindMembers) bool {
		return b.GetReasonCode() != string(reasoncode.Behind)
	}):
		return
	}
	command := "fairlead group sync " + shell.Quote(request.GetGroup())
	for _, account := range request.GetAccounts() {
		command += " --account " + shell.Quote(account)
	}
	fmt.Fprintf(w, "To restore the last deployed state, run \"%s --overwrite\".\n", command)
	fmt.Fprintln(w, "Without --overwrite, a sync keeps the edits and deploys that are newer than that state.")
	fmt.Fprintln(w, "To keep them in all clusters, deploy them through the group.")
}
