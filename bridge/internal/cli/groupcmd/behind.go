package groupcmd

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rolloutview"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// listBehind returns the members of a group that are behind. A failure is only a warning, because the exit code
// describes the command's own result.
func listBehind(o *cmdutil.Options, c *cobra.Command, group string) []*adminv1.BehindMembers {
	response, err := cmdutil.Call(o, c, cmdutil.AdminClient.ListGroups, &adminv1.ListGroupsRequest{})
	if err != nil {
		fmt.Fprintln(c.ErrOrStderr(), "Warning: cannot check which clusters are behind: "+output.OneLine(err.Error()))
	}
	for _, g := range response.GetGroups() {
		if g.GetName() == group {
			return g.GetBehind()
		}
	}
	return nil
}

func printBehind(w io.Writer, behind []*adminv1.BehindMembers) {
	for _, b := range behind {
		fmt.Fprintf(w, "\nWarning: %s\nNext step: %s\n", output.OneLine(rolloutview.DescribeBehind(b)),
			output.OneLine(b.GetFix()))
	}
}

func warnBehind(o *cmdutil.Options, c *cobra.Command, group string) {
	printBehind(o.StatusWriter(c), listBehind(o, c, group))
}

// describeProblems returns the PROBLEM column of a group.
func describeProblems(g *adminv1.Group) string {
	problem := cmp.Or(g.GetProblem(), g.GetWaveProblem(), describeLastRollback(g))
	return strings.Trim(rolloutview.SummarizeBehind(g.GetBehind())+"; "+problem, "; ")
}
