package accountcmd

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/internal/shell"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// withClusterFlag adds --cluster to "allow-replacement".
func withClusterFlag(o *cmdutil.Options, command *cobra.Command) *cobra.Command {
	command.Long += `

With --cluster, allow another cluster to replace the cluster of an agent's account, once. The ID of
the current cluster confirms a reported move, and withdraws an unused approval.`
	command.Example += `

  # Move an account to a rebuilt cluster, with the ID that "fairlead status" prints
  fairlead account allow-replacement prod-eu --cluster uid:6f1c2a9e-41d7-4c0b-9a53-0d8e7b2f5c14`

	var builtInFlags []string
	command.Flags().VisitAll(func(f *pflag.Flag) { builtInFlags = append(builtInFlags, f.Name) })
	cluster := command.Flags().String("cluster", "", "allow the account to move to the cluster with this `ID`")
	replaceBuiltIn := command.RunE
	command.RunE = func(c *cobra.Command, args []string) error {
		if !c.Flags().Changed("cluster") {
			return replaceBuiltIn(c, args)
		}
		for _, name := range builtInFlags {
			if c.Flags().Changed(name) {
				return cmdutil.UsageErrorf("--cluster cannot be combined with --%s", name)
			}
		}
		return allowClusterMove(o, c, args[0], *cluster)
	}
	return command
}

func allowClusterMove(o *cmdutil.Options, c *cobra.Command, account, cluster string) error {
	response, err := cmdutil.Call(o, c, cmdutil.AdminClient.AllowClusterMove,
		&adminv1.AllowClusterMoveRequest{Name: account, Cluster: cluster})
	if err != nil {
		return err
	}
	return o.Print(c.OutOrStdout(), response, func(w io.Writer) {
		if response.GetCurrent() {
			fmt.Fprintf(w, "Confirmed that account %s belongs to cluster %s.\n", account, cluster)
			return
		}
		fmt.Fprintf(w, "Account %s can now move to cluster %s. To check, run \"fairlead account show %s\".\n",
			account, cluster, shell.Quote(account))
	})
}
