package cli

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	"github.com/fairlead/fairlead/internal/testing/generated"
)

func TestReference_MatchesHelp(t *testing.T) {
	t.Parallel()
	var index, sections strings.Builder
	root := newRootCommand(&cmdutil.Options{})
	walkCommands(root, func(c *cobra.Command) {
		if c.Hidden || !c.HasParent() || c.Name() == "help" {
			return
		}
		level, title := "###", c.CommandPath()
		if c.IsAdditionalHelpTopicCommand() {
			title = "fairlead help " + c.Name()
		}
		if !c.Parent().HasParent() {
			level = "##"
			fmt.Fprintf(&index, "| [%s](#%s) | %s |\n", title, strings.ReplaceAll(title, " ", "-"), c.Short)
		}
		fmt.Fprintf(&sections, "\n%s %s\n\n```text\n%s\n", level, title, strings.TrimSpace(cmp.Or(c.Long, c.Short)))
		if c.Example != "" {
			fmt.Fprintf(&sections, "\nUsage:\n  %s\n\nExamples:\n%s\n", c.UseLine(), c.Example)
		}
		if c.HasAvailableLocalFlags() {
			fmt.Fprintf(&sections, "\nFlags:\n%s", c.LocalFlags().FlagUsagesWrapped(output.MaxWidth))
		}
		sections.WriteString("```\n")
	})
	introduction := "# CLI\n\nThis page is generated from the help of each command. See also " +
		"[how the CLI finds a bridge](#fairlead-help-connecting).\n\n" +
		"```text\n" + describeCoreCommands(root) + "\n\nExamples:\n" + root.Example + "\n```\n\n"
	generated.Check(t, "../../../docs/reference/cli.md",
		introduction+"| Command | Description |\n|---|---|\n"+index.String()+sections.String(), *update)
}
