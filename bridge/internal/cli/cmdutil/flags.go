package cmdutil

import "github.com/spf13/cobra"

// AddFlagAlias keeps the released name of a renamed flag working, without listing it in the help.
func AddFlagAlias(c *cobra.Command, alias, name string) {
	flag := *c.Flags().Lookup(name)
	flag.Name, flag.Shorthand, flag.Hidden = alias, "", true
	c.Flags().AddFlag(&flag)
}
