package cli

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/fairlead/fairlead/bridge"
	"github.com/fairlead/fairlead/bridge/internal/cli/accountcmd"
	"github.com/fairlead/fairlead/bridge/internal/cli/agentcmd"
	"github.com/fairlead/fairlead/bridge/internal/cli/auditcmd"
	"github.com/fairlead/fairlead/bridge/internal/cli/cacmd"
	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/configcmd"
	"github.com/fairlead/fairlead/bridge/internal/cli/consolecmd"
	"github.com/fairlead/fairlead/bridge/internal/cli/diffcmd"
	"github.com/fairlead/fairlead/bridge/internal/cli/doctorcmd"
	"github.com/fairlead/fairlead/bridge/internal/cli/freezecmd"
	"github.com/fairlead/fairlead/bridge/internal/cli/groupcmd"
	"github.com/fairlead/fairlead/bridge/internal/cli/installcmd"
	"github.com/fairlead/fairlead/bridge/internal/cli/inventorycmd"
	"github.com/fairlead/fairlead/bridge/internal/cli/keycmd"
	"github.com/fairlead/fairlead/bridge/internal/cli/kubectlcmd"
	"github.com/fairlead/fairlead/bridge/internal/cli/logincmd"
	"github.com/fairlead/fairlead/bridge/internal/cli/loglevelcmd"
	"github.com/fairlead/fairlead/bridge/internal/cli/migratecmd"
	"github.com/fairlead/fairlead/bridge/internal/cli/operationscmd"
	"github.com/fairlead/fairlead/bridge/internal/cli/plugincmd"
	"github.com/fairlead/fairlead/bridge/internal/cli/receiptcmd"
	"github.com/fairlead/fairlead/bridge/internal/cli/statuscmd"
	"github.com/fairlead/fairlead/bridge/internal/cli/supportcmd"
	"github.com/fairlead/fairlead/bridge/internal/cli/tokencmd"
	"github.com/fairlead/fairlead/bridge/internal/cli/uninstallcmd"
	"github.com/fairlead/fairlead/bridge/internal/cli/upgradecmd"
	"github.com/fairlead/fairlead/bridge/internal/cli/versioncmd"
	"github.com/fairlead/fairlead/internal/spelling"
)

func newRootCommand(o *cmdutil.Options) *cobra.Command {
	root := &cobra.Command{
		Use:           "fairlead",
		Short:         "Manage Fairlead's bridges, agents, and accounts",
		Version:       bridge.Version(),
		Example:       rootExample,
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	o.AddGlobalFlags(root)
	root.PersistentPreRunE = func(c *cobra.Command, _ []string) error {
		// Cobra keeps flag completions in a global map forever, and with them the whole command tree.
		if c.Name() == cobra.ShellCompRequestCmd {
			walkCommands(root, completionProvider{o}.registerCompletions)
		}
		if err := o.ValidateOutput(c); err != nil {
			return err
		}
		if err := o.KubeFlags.ValidateContextFlag(c); err != nil {
			return err
		}
		// Validate the flag groups here. Cobra validates them only after this hook, when the failure would no longer
		// count as a usage error.
		if err := c.ValidateFlagGroups(); err != nil {
			return explainFlagError(c, err)
		}
		o.ArgsValidated = true
		return nil
	}
	root.AddCommand(
		statuscmd.NewCommand(o),
		accountcmd.NewCommand(o),
		tokencmd.NewCommand(o),
		agentcmd.NewCommand(o),
		inventorycmd.NewApplicationCommand(o),
		inventorycmd.NewSearchCommand(o),
		plugincmd.NewCommand(o),
		keycmd.NewCommand(o),
		auditcmd.NewCommand(o),
		operationscmd.NewCommand(o),
		kubectlcmd.NewCommand(o),
		diffcmd.NewCommand(o),
		groupcmd.NewCommand(o),
		freezecmd.NewCommand(o),
		freezecmd.NewUnfreezeCommand(o),
		receiptcmd.NewCommand(o),
		configcmd.NewCommand(o),
		doctorcmd.NewCommand(o),
		supportcmd.NewCommand(o),
		loglevelcmd.NewCommand(o),
		upgradecmd.NewCommand(o),
		cacmd.NewCommand(o),
		uninstallcmd.NewCommand(o),
		migratecmd.NewCommand(o),
		migratecmd.NewAdoptCommand(o),
		versioncmd.NewCommand(o),
		installcmd.NewCommand(o),
		consolecmd.NewCommand(o),
		logincmd.NewCommand(o),
		logincmd.NewLogoutCommand(o),
		logincmd.NewWhoamiCommand(o),
	)
	rejectUnknownSubcommands(root)
	configureHelp(root)
	walkCommands(root, cmdutil.AllowDaysInDurationFlags)
	root.SetFlagErrorFunc(explainFlagError)
	return root
}

// walkCommands calls visit for c and every command below it.
func walkCommands(c *cobra.Command, visit func(*cobra.Command)) {
	visit(c)
	for _, child := range c.Commands() {
		walkCommands(child, visit)
	}
}

func explainFlagError(c *cobra.Command, err error) error {
	if number := (*strconv.NumError)(nil); errors.As(err, &number) && errors.Is(err, strconv.ErrSyntax) {
		rules := map[string]string{"ParseUint": "must be a non-negative integer", "ParseBool": "must be true or false"}
		if rule, found := rules[number.Func]; found {
			err = errors.New(strings.Replace(err.Error(), number.Error(), rule, 1))
		}
	}
	if unknown := (*pflag.NotExistError)(nil); errors.As(err, &unknown) && unknown.GetSpecifiedName() == "n" &&
		cmdutil.ShadowsGlobalFlag(c, "namespace") {
		err = errors.New("-n is ambiguous for this command; use --namespace for the command's own setting, " +
			"or --bridge-namespace to select the bridge")
	} else if unknown != nil {
		err = suggestFlag(c, unknown)
	}
	return fmt.Errorf("%w; run \"%s --help\" for usage", err, c.CommandPath())
}

// suggestFlag adds the name of the most similar flag to the error, if there is one.
func suggestFlag(c *cobra.Command, unknown *pflag.NotExistError) error {
	const maxTypoDistance = 2 // This is the distance from which a name is no longer suggested.
	var names []string
	c.Flags().VisitAll(func(flag *pflag.Flag) {
		if !flag.Hidden {
			names = append(names, flag.Name)
		}
	})
	if name := spelling.ClosestMatch(unknown.GetSpecifiedName(), names, maxTypoDistance); name != "" {
		return fmt.Errorf("%w (did you mean --%s?)", unknown, name)
	}
	return unknown
}

// rejectUnknownSubcommands makes parent commands fail on an unknown subcommand. By default, cobra prints their help and
// succeeds.
func rejectUnknownSubcommands(c *cobra.Command) {
	for _, child := range c.Commands() {
		rejectUnknownSubcommands(child)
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
		if suggestions := c.SuggestionsFor(args[0]); len(suggestions) > 0 {
			text += "; did you mean " + strings.Join(suggestions, " or ") + "?"
		}
		return errors.New(text)
	}
	c.RunE = showHelp
}
