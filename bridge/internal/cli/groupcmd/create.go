package groupcmd

import (
	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
)

func groupCreateCommand(o *cmdutil.Options) *cobra.Command {
	var f setFlags
	create := &cobra.Command{
		Use:   "create GROUP --accounts PATTERN,... | create GROUP --file FILE",
		Short: "Create a group",
		Long: `Create a group, and show its members and waves. The command fails if the group exists.

With --file, the command reads the settings from YAML or JSON, in the format of an accounts.groups
entry. Use a file for values, overrides, and waves that have a selector or a soak time. Flags
override the settings in the file.`,
		Example: `  fairlead group create eu-shops --accounts 'shop-eu-*' --waves 1,10% --dry-run
  fairlead group create shops -f shops.yaml`,
		Args: cmdutil.RangeArgs(1, 1),
		RunE: func(c *cobra.Command, args []string) error {
			request, err := f.buildRequest(c, groupspec.Definition{Name: args[0]})
			if err != nil {
				return err
			}
			request.CreateOnly = true
			if f.dryRun {
				return previewGroup(o, c, request)
			}
			return previewAndSaveGroup(o, c, request, "Created group "+args[0]+".")
		},
	}
	f.registerFile(create)
	f.register(create)
	return create
}
