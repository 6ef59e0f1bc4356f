package cmdutil

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"
)

// GroupCommands adds a section with the named subcommands to the help of parent.
func GroupCommands(parent *cobra.Command, id, title string, names ...string) {
	parent.AddGroup(&cobra.Group{ID: id, Title: title})
	for _, c := range parent.Commands() {
		if slices.Contains(names, c.Name()) {
			c.GroupID = id
		}
	}
}

// HideOldName hides a command that only exists under a released name. Its help refers to the documented command.
func HideOldName(c *cobra.Command, documented string) {
	c.Hidden = true
	c.Long = fmt.Sprintf("This is an older name of %q.\n\n%s", documented, c.Long)
}
