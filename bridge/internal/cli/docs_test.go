package cli

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
)

// docsCommandPattern matches a command in the docs, in a code span or on a line of a code block.
var docsCommandPattern = regexp.MustCompile("`(?:\\$ )?(fairlead [a-z][^`]*)`|^(?:    |)(?:\\$ )?(fairlead [a-z][^`\n]*)$")

// TestDocs_UseExistingCommandsAndFlags checks that every command and flag in the documentation exists.
func TestDocs_UseExistingCommandsAndFlags(t *testing.T) {
	t.Parallel()
	n := 0
	for _, root := range []string{"README.md", "docs", "halyard", "operator"} {
		err := filepath.WalkDir(filepath.Join("../../..", root), func(path string, _ fs.DirEntry, err error) error {
			if err != nil || filepath.Ext(path) != ".md" {
				return err
			}
			content, err := os.ReadFile(path)
			if err != nil {
				return err
			}
			for number, line := range strings.Split(string(content), "\n") {
				for _, match := range docsCommandPattern.FindAllStringSubmatch(line, -1) {
					n++
					if problem := validateCommandLine(match[1] + match[2]); problem != "" {
						t.Errorf("%s:%d: %s: %s", path, number+1, match[1]+match[2], problem)
					}
				}
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if n < 80 {
		t.Errorf("only %d commands are found", n)
	}
}

// validateCommandLine describes the unknown command or flags in a command line. It returns "" if the line is valid.
func validateCommandLine(line string) string {
	line, _, _ = strings.Cut(line, " #")
	line, _, _ = strings.Cut(line, "   ") // Drop a trailing description.
	line, _, _ = strings.Cut(line, " | ")
	line, _, _ = strings.Cut(line, ` \| `) // A table escapes its pipes.
	line, _, _ = strings.Cut(line, " -- ")
	line, _, _ = strings.Cut(line, " >")
	words := strings.Fields(strings.NewReplacer("[", "", "]", "", "'", "", "\"", "", "\\", "").Replace(line))[1:]
	root := newRootCommand(&cmdutil.Options{})
	root.InitDefaultCompletionCmd()
	command, rest, err := root.Find(words)
	if err != nil {
		return err.Error()
	}
	command.InitDefaultHelpFlag()
	command.InitDefaultVersionFlag()
	var flags []string
	for i, word := range rest {
		if !strings.HasPrefix(word, "-") || word == "-" {
			if i == 0 && command.HasSubCommands() && command.ValidateArgs([]string{word}) != nil {
				return "no command " + word
			}
			continue
		}
		name, _, _ := strings.Cut(strings.TrimLeft(word, "-"), "=")
		if !hasFlag(command, name) {
			flags = append(flags, word)
		}
	}
	if len(flags) > 0 {
		return "no flag " + strings.Join(flags, ", ")
	}
	return ""
}

func hasFlag(c *cobra.Command, name string) bool {
	if len(name) == 1 {
		return c.Flags().ShorthandLookup(name) != nil || c.InheritedFlags().ShorthandLookup(name) != nil
	}
	return c.Flags().Lookup(name) != nil || c.InheritedFlags().Lookup(name) != nil
}

func TestValidateCommandLine_DetectsUnknownNames(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"fairlead account shwo NAME":           "shwo",
		"fairlead status --outdated":           "no flag --outdated",
		"fairlead agent list -o wide":          "",
		"fairlead token create --accounts a,b": "",
	} {
		if got := validateCommandLine(line); want == "" && got != "" || !strings.Contains(got, want) {
			t.Errorf("%s: %q, want %q", line, got, want)
		}
	}
}
