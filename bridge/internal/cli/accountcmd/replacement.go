package accountcmd

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/internal/shell"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func allowReplacementCommand(o *cmdutil.Options) *cobra.Command {
	var unrestricted bool
	stated := &adminv1.AccountPermissions{}
	command := &cobra.Command{
		Use:   "allow-replacement ACCOUNT",
		Short: "Allow an agent to replace a built-in account",
		Long: `Allow an agent to replace one of Clouddriver's built-in Kubernetes accounts. As soon as an agent
declares the account, pipelines deploy to that agent's cluster. To see whether an agent is already
waiting, run "fairlead account show" first. This command requires the operator role.

The replacement can grant only the permissions of the built-in account, and those that you add with
the flags. To move an account with its own credentials instead, use "fairlead adopt".`,
		Example: `  fairlead account allow-replacement prod-eu

  # Also let the replacement grant read access to the dev role
  fairlead account allow-replacement prod-eu --read dev`,
		Args: cmdutil.RangeArgs(1, 1),
		RunE: func(c *cobra.Command, args []string) error {
			request := &adminv1.AllowReplacementRequest{Name: args[0]}
			hasRoles := len(stated.GetRead())+len(stated.GetWrite()) > 0
			if hasRoles && unrestricted {
				return cmdutil.UsageErrorf("--unrestricted cannot be combined with --read or --write")
			}
			if hasRoles || unrestricted {
				request.Permissions = stated
			}
			response, err := cmdutil.Call(o, c, cmdutil.AdminClient.AllowReplacement, request)
			if err != nil {
				return err
			}
			return o.Print(c.OutOrStdout(), response, func(w io.Writer) {
				fmt.Fprintf(w, "An agent can now replace built-in account %s. To undo, run "+
					"\"fairlead account remove %s --yes\".\n", args[0], shell.Quote(args[0]))
			})
		},
	}
	flags := command.Flags()
	flags.StringSliceVar(&stated.Read, "read", nil, "additional roles that the replacement can allow to view")
	flags.StringSliceVar(&stated.Write, "write", nil, "additional roles that the replacement can allow to deploy")
	flags.BoolVar(&unrestricted, "unrestricted", false, "let the replacement allow every user")
	return command
}
