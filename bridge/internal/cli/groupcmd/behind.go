package groupcmd

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rolloutview"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// warnBehind prints the members of a group that are behind. The exit code describes only the rollout.
func warnBehind(o *cmdutil.Options, c *cobra.Command, group string) {
	response, err := cmdutil.Call(o, c, cmdutil.AdminClient.ListGroups, &adminv1.ListGroupsRequest{})
	if err != nil {
		fmt.Fprintln(c.ErrOrStderr(), "Warning: cannot check which clusters are behind: "+output.OneLine(err.Error()))
	}
	for _, g := range response.GetGroups() {
		if g.GetName() != group {
			continue
		}
		for _, b := range g.GetBehind() {
			fmt.Fprintf(o.StatusWriter(c), "\nWarning: %s\nNext step: %s\n",
				output.OneLine(rolloutview.DescribeBehind(b)), output.OneLine(b.GetFix()))
		}
	}
}

// describeProblems returns the PROBLEM column of a group.
func describeProblems(g *adminv1.Group) string {
	problem := cmp.Or(g.GetProblem(), g.GetWaveProblem(), describeLastRollback(g))
	return strings.Trim(rolloutview.SummarizeBehind(g.GetBehind())+"; "+problem, "; ")
}
