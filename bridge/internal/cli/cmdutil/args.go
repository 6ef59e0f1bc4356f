package cmdutil

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
)

// MaxArgs is the upper bound for commands that accept any number of arguments.
const MaxArgs = 10_000

// RangeArgs requires between minArgs and maxArgs arguments. Its errors include the usage line.
func RangeArgs(minArgs, maxArgs int) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		line := strings.TrimSuffix(c.UseLine(), " [flags]")
		switch {
		case len(args) < minArgs:
			name := "argument"
			if words := strings.Fields(c.Use); len(args)+1 < len(words) {
				name += " " + strings.TrimSuffix(words[len(args)+1], "...")
			}
			return fmt.Errorf("missing %s; usage: %s", name, line)
		case len(args) > maxArgs && (args[maxArgs] == "true" || args[maxArgs] == "false"):
			return fmt.Errorf("unexpected argument %q; to set a flag, write --FLAG=%[1]s", args[maxArgs])
		case len(args) > maxArgs:
			return fmt.Errorf("unexpected argument %q; usage: %s", args[maxArgs], line)
		}
		return nil
	}
}
