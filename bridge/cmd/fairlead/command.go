package main

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/fairlead/fairlead/bridge"
)

// options are the flags that every command has, and what the program knows of its surroundings.
type options struct {
	bridge    string
	tokenFile string
	// Whose certificate an https bridge must have; none of them: one of the system's CAs.
	pin, caFile string
	output      string
	kube        kubeFlags
	// root is the root command, for the global flags, the context and standard error.
	root *cobra.Command
	// discovered is the state of bridge discovery. Copies of the options share it.
	discovered *discoveryState
	// retryReads retries read-only requests while the bridge is unreachable, for commands that poll for a long time.
	retryReads bool

	// patience is how long a call may take before it is said that it does.
	patience time.Duration
	// terminal tells whether a person reads along there.
	terminal func(any) bool
	// doing is what is said then; "": that it waits for the bridge.
	doing string
	// running is set when flags and arguments have been found to be right.
	running bool
}

func command() *cobra.Command {
	return newCommand(&options{patience: 2 * time.Second, terminal: isTerminal})
}

func newCommand(o *options) *cobra.Command {
	root := &cobra.Command{
		Use:     "fairlead",
		Short:   "Manage Fairlead's bridges, agents, and accounts",
		Version: bridge.Version(),
		Long: `Manage Fairlead's bridges, agents, and accounts.

Most commands call the admin API of a bridge. The CLI finds the bridge's pod with your kubeconfig,
reads the admin token from the pod, and connects through the Kubernetes API server. Use --context
and --namespace to select an installation. Run "fairlead help connecting" for the other options.`,
		Example: `  fairlead status
  fairlead --context staging --namespace spinnaker doctor
  fairlead agent join --account prod-eu
  fairlead account list --state degraded,disconnected`,
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	o.root, o.discovered = root, &discoveryState{}
	flags := root.PersistentFlags()
	flags.StringVar(&o.bridge, "bridge", os.Getenv("FAIRLEAD_BRIDGE"),
		"URL of a bridge's admin API, instead of finding the bridge's pod (env FAIRLEAD_BRIDGE)")
	flags.StringVar(&o.tokenFile, "token-file", os.Getenv("FAIRLEAD_ADMIN_TOKEN_FILE"),
		"file that contains a user token or the bridge's admin token (env FAIRLEAD_ADMIN_TOKEN_FILE)")
	flags.StringVar(&o.pin, "pin", os.Getenv("FAIRLEAD_PIN"),
		"CA pin for verifying an HTTPS bridge, as shown by \"fairlead status\" (env FAIRLEAD_PIN)")
	flags.StringVar(&o.caFile, "ca-file", os.Getenv("FAIRLEAD_CA_FILE"),
		"PEM file with the CA for verifying an HTTPS bridge, instead of --pin (env FAIRLEAD_CA_FILE)")
	o.kube.register(flags)
	flags.StringVarP(&o.output, "output", "o", "table",
		"output format: table, wide, json, or yaml; most list commands also support \"name\"")
	root.PersistentPreRunE = func(c *cobra.Command, _ []string) error {
		if err := o.checkOutput(c); err != nil {
			return err
		}
		if err := o.kube.checkShadowed(c); err != nil {
			return err
		}
		// Cobra looks at these only afterwards.
		if err := c.ValidateFlagGroups(); err != nil {
			return wrongFlags(c, err)
		}
		o.running = true
		return nil
	}
	root.AddCommand(statusCommand(o), accountsCommand(o), tokenCommand(o), agentCommand(o), pluginCommand(o),
		keyCommand(o), auditCommand(o), operationsCommand(o), kubectlCommand(o),
		groupCommand(o), freezeCommand(o), unfreezeCommand(o), receiptCommand(o),
		configCommand(o), doctorCommand(o), supportCommand(o), logLevelCommand(o), upgradeCommand(o),
		authorityCommand(o), uninstallCommand(o), migrateCommand(o), adoptCommand(o), versionCommand(o),
		installCommand(o), consoleCommand(o))
	strict(root)
	configureHelp(root)
	walkCommands(root, acceptDays)
	walkCommands(root, o.registerCompletions)
	root.SetFlagErrorFunc(wrongFlags)
	return root
}

// walkCommands calls visit for c and every command below it.
func walkCommands(c *cobra.Command, visit func(*cobra.Command)) {
	visit(c)
	for _, child := range c.Commands() {
		walkCommands(child, visit)
	}
}

// addFlagAlias keeps the released name of a renamed flag working, without listing it in the help.
func addFlagAlias(c *cobra.Command, alias, name string) {
	flag := *c.Flags().Lookup(name)
	flag.Name, flag.Shorthand, flag.Hidden = alias, "", true
	c.Flags().AddFlag(&flag)
}

func wrongFlags(c *cobra.Command, err error) error {
	if number := (*strconv.NumError)(nil); errors.As(err, &number) && number.Func == "ParseUint" &&
		errors.Is(err, strconv.ErrSyntax) {
		err = errors.New(strings.Replace(err.Error(), number.Error(), "must be a non-negative integer", 1))
	}
	if unknown := (*pflag.NotExistError)(nil); errors.As(err, &unknown) && unknown.GetSpecifiedName() == "n" &&
		hasOwnFlag(c, "namespace") {
		err = errors.New("-n is ambiguous for this command; use --namespace for the command's own setting, " +
			"or --bridge-namespace to select the bridge")
	}
	return fmt.Errorf("%w; run \"%s --help\" for usage", err, c.CommandPath())
}

// manyArguments is more than anybody types.
const manyArguments = 10_000

// arguments takes from least to most of them; otherwise it says what to write.
func arguments(least, most int) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		line := strings.TrimSuffix(c.UseLine(), " [flags]")
		switch {
		case len(args) < least:
			name := "argument"
			if words := strings.Fields(c.Use); len(args)+1 < len(words) {
				name += " " + strings.TrimSuffix(words[len(args)+1], "...")
			}
			return fmt.Errorf("missing %s; usage: %s", name, line)
		case len(args) > most:
			return fmt.Errorf("unexpected argument %q; usage: %s", args[most], line)
		}
		return nil
	}
}

// strict has commands that only hold others refuse words that name none of them; cobra prints their help and reports
// success.
func strict(c *cobra.Command) {
	for _, child := range c.Commands() {
		strict(child)
	}
	if !c.HasParent() || c.Runnable() || !c.HasSubCommands() {
		return
	}
	c.SuggestionsMinimumDistance = 2
	c.Args = func(c *cobra.Command, args []string) error {
		if len(args) == 0 {
			return nil
		}
		text := fmt.Sprintf("unknown command %q for %q", args[0], c.CommandPath())
		if near := c.SuggestionsFor(args[0]); len(near) > 0 {
			text += "; did you mean " + strings.Join(near, " or ") + "?"
		}
		return errors.New(text)
	}
	c.RunE = showHelp
}
