package cmdutil

import "github.com/spf13/cobra"

// AddFlagAlias adds a hidden alias for a flag, so that the flag's name from an earlier release keeps working.
func AddFlagAlias(c *cobra.Command, alias, name string) {
	flag := *c.Flags().Lookup(name)
	flag.Name, flag.Shorthand, flag.Hidden = alias, "", true
	c.Flags().AddFlag(&flag)
}
