package agentcmd

import (
	"cmp"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/admin/agentupgrade"
	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

type upgradeFlags struct {
	version           string
	timeout           time.Duration
	dryRun, confirmed bool
}

func upgradeCommand(o *cmdutil.Options) *cobra.Command {
	f := &upgradeFlags{}
	command := &cobra.Command{
		Use:   "upgrade [ACCOUNT...]",
		Short: "Upgrade agents through their own connections",
		Long: `Upgrade all agents, or the agents of the accounts that match the given names or patterns.

The command changes the image tag of each agent's Deployment: one canary first, and then in waves of
up to 25. The old pod stays until the new pod is verified. A failure restores the previous image and
stops the upgrade. After an interruption, run the command again. It requires the operator role.

Agents that Helm or a GitOps tool manages, that lack permission, or that are disconnected or frozen
are skipped, and listed with the next step. See docs/guides/upgrade.md#skipped-agents.

The exit code is 1 if an upgrade failed, and otherwise 6 if an agent was skipped.`,
		Example: `  fairlead agent upgrade --dry-run
  fairlead agent upgrade 'staging-*' --yes
  fairlead agent upgrade prod-eu --version 0.7.0 --yes`,
		Args: cmdutil.RangeArgs(0, cmdutil.MaxArgs),
		RunE: func(c *cobra.Command, accounts []string) error { return f.run(c, o, accounts) },
	}
	flags := command.Flags()
	flags.StringVar(&f.version, "version", "", "version to install (default: the bridge's version)")
	flags.DurationVar(&f.timeout, "timeout", agentupgrade.DefaultTimeout, "time limit for each agent")
	flags.BoolVar(&f.dryRun, "dry-run", false, "validate the upgrade in each cluster without changing anything")
	flags.BoolVar(&f.confirmed, "yes", false, "confirm the upgrade")
	return command
}

func (f *upgradeFlags) validate(c *cobra.Command) error {
	switch {
	case c.Flags().Changed("version") && f.version == "":
		return cmdutil.UsageErrorf("--version is empty; omit it to use the bridge's version")
	case f.timeout < agentupgrade.MinTimeout || f.timeout > agentupgrade.MaxTimeout:
		return cmdutil.UsageErrorf("--timeout must be between 1m and 1h, got %s", f.timeout)
	case !f.confirmed && !f.dryRun:
		return cmdutil.UsageErrorf("an upgrade replaces the agents' pods; add --yes to confirm or --dry-run to preview")
	}
	return nil
}

func (f *upgradeFlags) run(c *cobra.Command, o *cmdutil.Options, accounts []string) error {
	if err := f.validate(c); err != nil {
		return err
	}
	o.ProgressMessage = "checking the agents"
	plan, err := cmdutil.Call(o, c, cmdutil.AdminClient.PlanAgentUpgrade,
		&adminv1.PlanAgentUpgradeRequest{Accounts: accounts, Version: f.version})
	if err != nil {
		return err
	}
	if !f.dryRun {
		err = f.upgrade(c, o, plan)
	}
	printErr := o.Print(c.OutOrStdout(), plan, func(w io.Writer) { printUpgrade(w, plan, f.dryRun, o.IsWide()) })
	if skipped := inState(plan, agentupgrade.StateSkipped); err == nil && len(skipped) > 0 {
		err = cmdutil.NewError(cmdutil.ExitCheckFailed, "cannot upgrade the agents of "+listAccounts(skipped))
	}
	return cmp.Or(printErr, err)
}

func (f *upgradeFlags) upgrade(c *cobra.Command, o *cmdutil.Options, plan *adminv1.PlanAgentUpgradeResponse) error {
	// Concurrent requests must not each show a progress message.
	quiet := *o
	quiet.IsTerminal = func(any) bool { return false }
	client, err := quiet.Client()
	if err != nil {
		return err
	}
	waves := waveRunner{options: o, progress: c.ErrOrStderr(), client: client, version: f.version, timeout: f.timeout}
	return waves.run(c.Context(), plan)
}
