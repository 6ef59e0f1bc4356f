package cmdutil

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
)

// MaxArgs is more than anybody types.
const MaxArgs = 10_000

// RangeArgs takes from least to most of them; otherwise it says what to write.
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
		case len(args) > maxArgs:
			return fmt.Errorf("unexpected argument %q; usage: %s", args[maxArgs], line)
		}
		return nil
	}
}
