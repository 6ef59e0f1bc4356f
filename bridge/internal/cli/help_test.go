package cli

import (
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
)

// helpVerbs are the words that a summary may start with. Add a verb when a new command needs it.
var helpVerbs = strings.Fields(`Accept Activate Add Adopt Allow Assign Block Check Collect Compare Convert Create Delete Diagnose
Encrypt Export Find Generate Inspect Install Issue Lift List Log Manage Migrate Move Open Pause Prepare Print Re-encrypt
Remove Replace Reset Restore Resume Retire Return Revoke Rotate Run Show Stop Sync Take Uninstall Update Validate
Upgrade Verify View Write`)

func TestHelp_FollowsTheConventions(t *testing.T) {
	t.Parallel()
	walkCommands(newRootCommand(&cmdutil.Options{}), func(c *cobra.Command) {
		path := c.CommandPath()
		if verb, _, _ := strings.Cut(c.Short, " "); !slices.Contains(helpVerbs, strings.TrimSuffix(verb, ",")) {
			t.Errorf("%s: the summary %q does not start with one of helpVerbs", path, c.Short)
		}
		help, _ := runCLI(t, "help"+strings.TrimPrefix(path, "fairlead"))
		for line := range strings.SplitSeq(help, "\n") {
			if utf8.RuneCountInString(line) > output.MaxWidth {
				t.Errorf("%s: a help line is wider than %d columns: %s", path, output.MaxWidth, line)
			}
		}
		if c.Hidden || !c.Runnable() {
			return
		}
		if c.HasParent() && !c.Parent().HasParent() && c.GroupID == "" {
			t.Errorf("%s is not in a group of the root help", path)
		}
		// Parent commands need no example.
		hasExample := reflect.ValueOf(c.RunE).Pointer() == reflect.ValueOf(showHelp).Pointer()
		for _, words := range exampleCommands(c.Example) {
			found, err := parseExample(words)
			if err != nil {
				t.Errorf("%s: example %q: %v", path, words, err)
			}
			hasExample = hasExample || found == path
		}
		if !hasExample {
			t.Errorf("%s has no example", path)
		}
	})
}

// shellWord matches a comment, an operator, or a word with its quoted parts.
var shellWord = regexp.MustCompile(`#.*|[\n|<>&;()]|(?:'[^']*'|"[^"]*"|[^\s|<>&;()'"])+`)

// exampleCommands returns the arguments of each fairlead command in a shell script.
func exampleCommands(script string) (commands [][]string) {
	inCommand := false
	for _, word := range shellWord.FindAllString(strings.ReplaceAll(script, "\\\n", " "), -1) {
		switch {
		case strings.ContainsAny(word[:1], "#\n|<>&;()"):
			inCommand = false
		case inCommand:
			last := &commands[len(commands)-1]
			*last = append(*last, strings.NewReplacer(`'`, "", `"`, "").Replace(word))
		case word == "fairlead":
			commands, inCommand = append(commands, nil), true
		}
	}
	return commands
}

// parseExample validates a command line without running it, and returns the path of its command.
func parseExample(words []string) (path string, err error) {
	c, rest, err := newRootCommand(&cmdutil.Options{}).Find(words)
	if err != nil {
		return "", err
	}
	if err := c.ParseFlags(rest); err != nil {
		return c.CommandPath(), err
	}
	if c.Hidden {
		err = errors.New("the command is hidden")
	}
	c.Flags().Visit(func(f *pflag.Flag) {
		if f.Hidden {
			err = fmt.Errorf("--%s is hidden", f.Name)
		}
	})
	o := &cmdutil.Options{OutputFormat: c.Flag("output").Value.String()}
	return c.CommandPath(), errors.Join(err, c.ValidateArgs(c.Flags().Args()), c.ValidateFlagGroups(),
		o.ValidateOutput(c))
}

func TestParseExample_RejectsMistakes(t *testing.T) {
	t.Parallel()
	for _, example := range []string{
		"fairlead account shwo a", "fairlead account show", "fairlead status --all | less", "fairlead status -o name",
		"fairlead group set g --setle 1m", "fairlead operations --since 1w",
	} {
		if _, err := parseExample(exampleCommands(example)[0]); err == nil {
			t.Errorf("%s was accepted", example)
		}
	}
}

func TestHelp_GroupsCommands(t *testing.T) {
	t.Parallel()
	expectOutput(t, "help exit-codes", 0, "130 Interrupted")
	expectOutput(t, "help connecting", 0, "--bridge-pod string")
	expectOutput(t, "--help", 0, "Cluster Commands: account", "fairlead exit-codes")
	for args, unwanted := range map[string][]string{
		"":            {"Exit codes:", "Additional Commands"},
		"account":     {"Additional Commands"},
		"group reset": {"--bridge-pod"},
		"agent join":  {"(default 0"},
	} {
		out := expectOutput(t, args+" --help", 0)
		for _, text := range unwanted {
			if strings.Contains(out, text) {
				t.Errorf("fairlead %s --help contains %q", args, text)
			}
		}
	}
}

func TestCommands_HaveNoHiddenNames(t *testing.T) {
	t.Parallel()
	for _, example := range []string{"account evict a", "group release", "ca replace", "adopt --watch 1m",
		"agent join --account a --rights admin", "token revoke a --yes", "group set g --settle 1m"} {
		expectOutput(t, example, cmdutil.ExitUsage, "unknown")
	}
}

func TestHelp_StartsWithTheDefaultPath(t *testing.T) {
	t.Parallel()
	rest, _ := runCLI(t, "--help")
	for _, want := range []string{
		"Core Commands:", "\n  install ", "\n  agent join ", "\n  adopt ", "\n  status ", "\n  account show ",
		"Examples:", "fairlead install", "fairlead agent join", "fairlead adopt", "fairlead status",
		"fairlead account show", "Cluster Commands:", "Group Commands (optional):\n  group ",
	} {
		var found bool
		if _, rest, found = strings.Cut(rest, want); !found {
			t.Fatalf("%q is missing from the help, or out of order", want)
		}
	}
}

func TestHelp_OverlappingCommandsReferToTheDocumentedOne(t *testing.T) {
	t.Parallel()
	for command, documented := range map[string]string{
		"account add":               "agent join",
		"account allow-replacement": "adopt --apply",
		"account deactivate":        "adopt --rollback",
		"account release":           "adopt --rollback",
		"account remove":            "adopt --rollback",
		"doctor":                    "status",
		"group set":                 "group create",
		"token create":              "agent join",
	} {
		expectOutput(t, command+" --help", 0, `"fairlead `+documented+`"`)
	}
}

func TestGroupCommands_SelectARolloutTheSameWay(t *testing.T) {
	t.Parallel()
	for _, command := range []string{"show", "status", "abort", "rollback"} {
		for args, valid := range map[string]bool{
			"g ID": true, "g --rollout ID": true, "g ''": false, "g ID --rollout OTHER": false, "g ID OTHER": false,
		} {
			c, rest, err := newRootCommand(&cmdutil.Options{}).Find(
				exampleCommands("fairlead group " + command + " " + args)[0])
			err = errors.Join(err, c.ParseFlags(rest), c.ValidateArgs(c.Flags().Args()))
			if id := c.Flag("rollout").Value.String(); (err == nil) != valid || valid && id != "ID" {
				t.Errorf("group %s %s: selected %q, error %v", command, args, id, err)
			}
		}
	}
}
