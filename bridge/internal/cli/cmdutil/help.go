package cmdutil

import (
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
