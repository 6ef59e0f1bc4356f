package groupcmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func groupEditCommand(o *cmdutil.Options) *cobra.Command {
	var f setFlags
	edit := &cobra.Command{
		Use:   "edit GROUP",
		Short: "Update some settings of a group",
		Long: `Change the settings that the flags name, and keep all other settings. A list replaces the whole
list. The command shows the accounts that join and leave the group. It fails, and changes nothing,
if someone else changes the group at the same time.`,
		Example: `  fairlead group edit eu-shops --except 'shop-eu-test-*' --dry-run
  fairlead group edit eu-shops --max-concurrent 20 --auto-rollback=false`,
		Args: cmdutil.RangeArgs(1, 1),
		RunE: func(c *cobra.Command, args []string) error {
			if !hasSettingFlag(c) {
				return cmdutil.UsageErrorf("specify at least one setting to change, such as --accounts or --waves")
			}
			current, err := cmdutil.Call(o, c, cmdutil.AdminClient.GetGroupDefinition,
				&adminv1.GetGroupDefinitionRequest{Name: args[0]})
			if err != nil {
				return err
			}
			var base groupspec.Definition
			if err := groupspec.UnmarshalStrict([]byte(current.GetDefinition()), &base); err != nil {
				return fmt.Errorf("group %q has a setting that an edit would lose (%w); upgrade the CLI", args[0], err)
			}
			request, err := f.buildRequest(c, base)
			if err != nil {
				return err
			}
			request.ExpectedRevision = current.GetRevision()
			if f.dryRun {
				return previewGroup(o, c, request)
			}
			return previewAndSaveGroup(o, c, request, "Saved group "+args[0]+".")
		},
	}
	f.register(edit)
	return edit
}

// hasSettingFlag reports whether the user set the flag of at least one setting.
func hasSettingFlag(c *cobra.Command) bool {
	for _, flag := range flagsBySetting() {
		if c.Flags().Changed(flag) {
			return true
		}
	}
	return false
}
