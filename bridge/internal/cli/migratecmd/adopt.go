package migratecmd

import (
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	"github.com/fairlead/fairlead/bridge/internal/migrate/handover"
	"github.com/fairlead/fairlead/internal/glob"
	"github.com/fairlead/fairlead/internal/shell"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

const adoptHelp = `Move accounts from Clouddriver's built-in Kubernetes provider to agents, in waves, while pipelines
keep running. An account moves to the agent that waits for it, whether you installed that agent with
"fairlead agent join" or from shared Helm values. Without a waiting agent, the account moves with
its kubeconfig to an agent that can reach its cluster.

By default, the command only shows the plan. It compares each account with its agent: the cluster,
the settings, the access, and a dry run of the resources that Spinnaker has deployed. A difference,
or anything that could not be checked, blocks the account until you fix or --approve it.

Clouddriver's configuration and stored accounts are not modified. While an agent serves an account,
the account's definition in Clouddriver is inactive. If the account moved with its kubeconfig,
changes to that definition are still synced to the agent.

--rollback moves accounts back. It reactivates each definition, and ends when Clouddriver has polled
the account. A freeze blocks it unless you --approve freeze.

The move stops if an account does not become usable in time, is not fully cached, or has a failed
operation. To resume after a failure or Ctrl-C, run the same command again. The command then checks
that all moved accounts are usable and monitors the last wave again. To continue without an unusable
account, move it back, and exclude it from --accounts.

In polling mode, an account is usable once its agent reaches the API server. The command does not
check Clouddriver's polls.`

const adoptExample = `  # Show which accounts can be moved
  fairlead adopt

  # Move production accounts 10% at a time, monitoring each wave for 30 seconds
  fairlead adopt --apply --accounts 'prod-*'

  # Move an account although its environment differs
  fairlead adopt --apply --accounts prod-eu --approve environment

  # Move all accounts back to the built-in provider
  fairlead adopt --rollback --yes`

// adoptFlags are the flags of "adopt".
type adoptFlags struct {
	apply, rollback, skipConfirmation bool
	accountPatterns, approved         []string
	waveSize                          string
	waitTimeout, monitorPeriod        time.Duration
}

// NewAdoptCommand returns the "adopt" command.
func NewAdoptCommand(o *cmdutil.Options) *cobra.Command {
	var a adoptFlags
	adopt := &cobra.Command{
		Use:     "adopt [--apply | --rollback]",
		Short:   "Move accounts from the built-in Kubernetes provider to agents, or back",
		Long:    adoptHelp,
		Example: adoptExample,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 0 {
				return fmt.Errorf("unexpected argument %q; use --accounts %s to select accounts", args[0],
					shell.Quote(strings.Join(args, ",")))
			}
			return nil
		},
		RunE: func(c *cobra.Command, _ []string) error { return a.run(o, c) },
	}
	flags := adopt.Flags()
	flags.BoolVar(&a.apply, "apply", false, "move the accounts that are ready")
	flags.BoolVar(&a.rollback, "rollback", false, "move accounts back to the built-in provider")
	flags.BoolVar(&a.skipConfirmation, "yes", false, "confirm --rollback")
	cmdutil.AccountPatternsVar(flags, &a.accountPatterns, "accounts", []string{"*"},
		"account name patterns (* is a wildcard)")
	flags.StringVar(&a.waveSize, "wave", "10%", "number or percentage of accounts that --apply moves in each wave")
	flags.DurationVar(&a.waitTimeout, "wait", 2*time.Minute, "how long --apply waits for a wave to become usable")
	flags.DurationVar(&a.monitorPeriod, "soak", 30*time.Second,
		"how long --apply monitors a wave before starting the next")
	cmdutil.ApproveVar(flags, &a.approved)
	adopt.MarkFlagsMutuallyExclusive("apply", "rollback")
	return adopt
}

// validate rejects invalid flag values. It also rejects flags that the selected mode would ignore. For example,
// "--rollback --wave 1" would otherwise roll back all waves.
func (a *adoptFlags) validate(c *cobra.Command) error {
	for _, flag := range []string{"wave", "wait", "soak"} {
		if c.Flags().Changed(flag) && !a.apply {
			return cmdutil.UsageErrorf("--%s can be used only with --apply; use --accounts to select accounts", flag)
		}
	}
	switch err := glob.ValidateAccountPatterns(a.accountPatterns); {
	case err != nil:
		return cmdutil.UsageErrorf("--%v", err)
	case a.waitTimeout < 0:
		return cmdutil.UsageErrorf("--wait must not be negative, got %s", a.waitTimeout)
	case a.monitorPeriod < 0:
		return cmdutil.UsageErrorf("--soak must not be negative, got %s", a.monitorPeriod)
	case a.rollback && !a.skipConfirmation:
		return cmdutil.UsageErrorf("--rollback requires confirmation; pass --yes to confirm")
	}
	if err := handover.ValidateSubjects(a.approved); err != nil {
		return cmdutil.UsageErrorf("--%v", err)
	}
	_, err := parseWaveSize(a.waveSize, 1)
	return err
}

func (a *adoptFlags) run(o *cmdutil.Options, c *cobra.Command) error {
	if err := a.validate(c); err != nil {
		return err
	}
	d, err := newMigrationClient(o, c)
	if err != nil {
		return err
	}
	if a.rollback {
		return a.runRollback(d)
	}
	o.ProgressMessage = "listing Clouddriver's accounts"
	plan, err := d.fetchPlan(a.migrationScope(0))
	o.ProgressMessage = ""
	if err != nil {
		return err
	}
	a.warnAboutUnmatchedPatterns(c, plan)
	if err := d.compareReadyAccounts(a.migrationScope(0), plan); err != nil {
		return err
	}
	if a.apply {
		return a.runApply(d, plan)
	}
	return a.showPlan(o, c, plan)
}

func (a *adoptFlags) warnAboutUnmatchedPatterns(c *cobra.Command, plan *adminv1.PlanMigrationResponse) {
	for _, pattern := range a.accountPatterns {
		matches := func(s *adminv1.MigrationStep) bool { return glob.MatchAny([]string{pattern}, s.GetAccount()) }
		if !slices.ContainsFunc(plan.GetSteps(), matches) {
			cmdutil.Warnf(c, "--accounts: no built-in Kubernetes account matches %q", pattern)
		}
	}
}

func (a *adoptFlags) migrationScope(maxAccounts uint32) *adminv1.MigrationScope {
	return &adminv1.MigrationScope{Accounts: a.accountPatterns, Clouddriver: true, Maximum: maxAccounts,
		Approve: a.approved}
}

// parseWaveSize converts --wave, a count or a percentage of total, to the number of accounts per wave.
func parseWaveSize(text string, total int) (uint32, error) {
	number, isPercent := strings.CutSuffix(strings.TrimSpace(text), "%")
	n, err := strconv.ParseUint(strings.TrimSpace(number), 10, 31)
	if err != nil || n == 0 || isPercent && n > 100 {
		return 0, cmdutil.UsageErrorf("invalid --wave %q: expected a number of accounts (25) or a percentage (10%%)", text)
	}
	if isPercent {
		n = (uint64(total)*n + 99) / 100
	}
	return uint32(max(n, 1)), nil
}

func (a *adoptFlags) showPlan(o *cmdutil.Options, c *cobra.Command, plan *adminv1.PlanMigrationResponse) error {
	if err := o.Print(c.OutOrStdout(), plan, func(w io.Writer) { printPlanTable(w, plan, wordMoved) }); err != nil {
		return err
	}
	counts := countPlanStatuses(plan)
	if !o.IsMachineReadable() {
		out := c.OutOrStdout()
		if len(plan.GetSteps()) == 0 {
			fmt.Fprintln(out, "No matching accounts found in the built-in Kubernetes provider.")
			return nil
		}
		counts.print(out, wordMoved)
		printComparisons(out, plan.GetSteps())
		printBlockedAccounts(out, plan.GetSteps())
		if counts.ready > 0 {
			fmt.Fprintln(out, "\nTo move the ready accounts: "+a.commandLine(a.applyFlags()))
		}
	}
	return counts.blockedError()
}

// replaceAccountWithPlaceholder replaces the account name with NAME in the commands and paths of a suggested fix.
// Accounts that need the same fix then have the same text and can be grouped.
func replaceAccountWithPlaceholder(fix, account string) string {
	for _, prefix := range []string{"--accounts ", "account resume ", "account add ", "DIR/"} {
		fix = strings.ReplaceAll(fix, prefix+account, prefix+"NAME")
	}
	return fix
}

// printBlockedAccounts prints why accounts cannot be compared. It groups the accounts by problem, because hundreds of
// accounts can have the same problem.
func printBlockedAccounts(w io.Writer, steps []*adminv1.MigrationStep) {
	type blocker struct{ problem, fix string }
	names := map[blocker][]string{}
	var order []blocker
	for _, s := range steps {
		if s.GetProblem() == "" || s.GetComparison() != nil {
			continue
		}
		key := blocker{output.OneLine(s.GetProblem()), output.OneLine(replaceAccountWithPlaceholder(s.GetFix(),
			s.GetAccount()))}
		if names[key] == nil {
			order = append(order, key)
		}
		names[key] = append(names[key], output.OneLine(s.GetAccount()))
	}
	slices.SortStableFunc(order, func(a, b blocker) int { return len(names[b]) - len(names[a]) })
	for _, key := range order {
		fmt.Fprintf(w, "\n%d blocked (%s): %s.\n", len(names[key]), output.TruncateList(names[key]), key.problem)
		fmt.Fprintf(w, "  Fix: %s.\n", key.fix)
	}
}

func (a *adoptFlags) applyFlags() string {
	if len(a.approved) == 0 {
		return "--apply"
	}
	return "--apply --approve " + strings.Join(a.approved, ",")
}

// commandLine returns a "fairlead adopt" command line that has the given flags and selects the same accounts as this
// run.
func (a *adoptFlags) commandLine(flags string) string {
	if slices.Equal(a.accountPatterns, []string{"*"}) {
		return "fairlead adopt " + flags
	}
	return "fairlead adopt " + flags + " --accounts " + shell.Quote(strings.Join(a.accountPatterns, ","))
}
