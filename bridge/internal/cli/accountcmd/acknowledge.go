package accountcmd

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func acknowledgeCommand(o *cmdutil.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "acknowledge ACCOUNT...",
		Short: "Accept an account's reduced permissions as intended",
		Long: `Accept the permissions that an account has lost as intended, for example after you made the account
read-only. The command also clears the warning about a change that the cluster rejected.
Later losses are reported again.

ACCOUNT is a name or a pattern, in which * matches any characters.`,
		Example: `  fairlead account acknowledge prod-eu
  fairlead account acknowledge 'prod-*'`,
		Args: cmdutil.RangeArgs(1, cmdutil.MaxArgs),
		RunE: func(c *cobra.Command, args []string) error {
			client, err := o.Client()
			if err != nil {
				return err
			}
			states := []string{"connected", "paused", "stale"}
			return forEachAccount(c.Context(), client, args, states, func(name string) error {
				response, err := client.AcknowledgeAccount(c.Context(), &adminv1.AcknowledgeAccountRequest{Name: name})
				if err != nil {
					return err
				}
				return o.Print(c.OutOrStdout(), response, func(w io.Writer) {
					fmt.Fprintf(w, "Accepted the current permissions of account %s, and cleared any blocked change.\n", name)
				})
			})
		},
	}
}
