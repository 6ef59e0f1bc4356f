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
	var approved []string
	stated := &adminv1.AccountPermissions{}
	command := &cobra.Command{
		Use:   "allow-replacement ACCOUNT",
		Short: "Allow a later move, wider permissions, or a rebuilt cluster",
		Long: `To move a built-in account to its agent, use "fairlead adopt --apply". This older command allows the
move in advance, and does not wait for it. It requires the operator role.

The bridge compares each agent that declares the account with the built-in account, and moves the
account as soon as they match. Until then, the built-in provider keeps serving it, and
"fairlead adopt" shows the differences.

The agent can grant only the permissions of the built-in account, and those that you add with the
flags.`,
		Example: `  fairlead account allow-replacement prod-eu

  # Also let the agent grant read access to the dev role
  fairlead account allow-replacement prod-eu --read dev`,
		Args: cmdutil.RangeArgs(1, 1),
		RunE: func(c *cobra.Command, args []string) error {
			request := &adminv1.AllowReplacementRequest{Name: args[0], Approve: approved}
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
				fmt.Fprintf(w, "Built-in account %s will move as soon as an agent matches it.\n"+
					"To see the result or the differences: fairlead adopt --accounts %s\n"+
					"To undo: fairlead account remove %[2]s --yes\n", args[0], shell.Quote(args[0]))
			})
		},
	}
	flags := command.Flags()
	flags.StringSliceVar(&stated.Read, "read", nil, "additional roles that the agent can allow to view")
	flags.StringSliceVar(&stated.Write, "write", nil, "additional roles that the agent can allow to deploy")
	flags.BoolVar(&unrestricted, "unrestricted", false, "let the agent allow every user")
	cmdutil.ApproveVar(flags, &approved)
	return command
}
