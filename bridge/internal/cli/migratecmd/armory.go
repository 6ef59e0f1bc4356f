// Package migratecmd implements "fairlead migrate" and "fairlead adopt", which move accounts to agents in waves.
//
// The bridge stores all migration state, so running an interrupted command again resumes the migration.
package migratecmd

import (
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/configcmd"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	"github.com/fairlead/fairlead/bridge/internal/migrate/handover"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// armoryFlags are the flags of "migrate armory".
type armoryFlags struct {
	planMode, applyMode, rollbackMode, listMode bool

	scope                                      adminv1.MigrationScope
	agentConfigFiles, profileFiles             []string
	kubeconfigDir                              string
	inlineKubeconfigs, force, skipConfirmation bool
	waveID                                     uint64
	waitTimeout                                time.Duration
}

const migrateArmoryHelp = `Migrate accounts from the Armory Scale Agent in waves, or roll a wave back. Armory's kubesvc_*
tables are read but never modified.

--plan shows what would happen to each account, and compares it with its agent: the cluster, the
settings, the access, and a dry run of the resources that Armory has cached. A difference blocks the
account until you fix or --approve it. The command then prints the fix and exits with code 6.

--apply migrates the accounts that are ready and waits until agents serve them. Run the command
again to resume after Ctrl-C, or to migrate accounts that are no longer blocked.

--list shows the waves. --rollback restores the accounts in a wave to the state that they had before
the migration.

Armory's dynamic accounts become Fairlead dynamic accounts. An account that is defined in
armory-agent.yml is migrated when you replace the Armory agent with a Fairlead agent. The Fairlead
agent can read that file without changes.

Use --agent-config to include the accounts of agents that never connected. Add --inline to migrate
those accounts as dynamic accounts, using the kubeconfig files on this machine. Use --profile to
include Clouddriver's own accounts in the plan and to check Clouddriver's kubesvc settings.

While the Armory plugin is still enabled, use --apply --prepare. The accounts are assigned to
agents, so you can test deployments with "fairlead kubectl", but they are not cached yet. Caching
starts automatically when a Clouddriver instance runs without the Armory plugin.`

const migrateArmoryExample = `  # Show the plan for one team's accounts
  fairlead migrate armory --plan --accounts 'team-a-*'

  # Migrate those accounts
  fairlead migrate armory --apply --accounts 'team-a-*'

  # Roll back wave 3
  fairlead migrate armory --rollback --wave 3 --yes`

const noArmoryAccountsMessage = "No matching accounts found in the Armory Scale Agent's tables or in --agent-config files."

// NewCommand returns the "migrate" command.
func NewCommand(o *cmdutil.Options) *cobra.Command {
	parent := &cobra.Command{Use: "migrate", Short: "Migrate from the Armory Scale Agent"}
	var m armoryFlags
	armory := &cobra.Command{
		Use:     "armory --plan | --apply | --rollback | --list",
		Short:   "Migrate accounts from the Armory Scale Agent in waves",
		Long:    migrateArmoryHelp,
		Example: migrateArmoryExample,
		Args:    cobra.NoArgs,
		RunE:    func(c *cobra.Command, _ []string) error { return m.run(o, c) },
	}
	flags := armory.Flags()
	flags.BoolVar(&m.planMode, "plan", false, "show the migration plan without changing anything")
	flags.BoolVar(&m.applyMode, "apply", false, "migrate the accounts that are ready")
	flags.BoolVar(&m.rollbackMode, "rollback", false, "roll back migrated accounts")
	flags.BoolVar(&m.listMode, "list", false, "list waves and the status of their accounts")
	cmdutil.AccountPatternsVar(flags, &m.scope.Accounts, "accounts", nil,
		"account name patterns (* is a wildcard); --plan defaults to all accounts")
	flags.Uint64Var(&m.waveID, "wave", 0, "wave number for --rollback or --list")
	flags.Var((*cmdutil.PathList)(&m.agentConfigFiles), "agent-config",
		"armory-agent.yml files with accounts that are not in the database")
	flags.BoolVar(&m.inlineKubeconfigs, "inline", false,
		"convert the accounts defined in --agent-config to dynamic accounts; reads their kubeconfigs from local files")
	flags.StringVar(&m.kubeconfigDir, "kubeconfigs", "",
		"directory of kubeconfig files to use instead of those in Armory's kubesvc_accounts table; name each file after its account")
	flags.Var((*cmdutil.PathList)(&m.profileFiles), "profile",
		"Clouddriver profile, SpinnakerService file, or Halyard directory (repeatable)")
	flags.StringToStringVar(&m.scope.Zones, "zone", nil,
		"rename an Armory zone, in the form OLD=NEW; leave NEW empty to allow any zone")
	flags.BoolVar(&m.scope.Prepare, "prepare", false,
		"assign accounts to agents, but do not cache them until the Armory plugin is disabled; use with --plan or --apply")
	flags.BoolVar(&m.scope.OldPluginOff, "old-plugin-off", false,
		"assume that the Armory plugin is disabled, even if it wrote to its tables in the last 10 minutes")
	flags.DurationVar(&m.waitTimeout, "wait", 2*time.Minute, "how long --apply waits for accounts to become usable")
	flags.BoolVar(&m.force, "force", false, "also roll back accounts that changed after the migration")
	flags.BoolVar(&m.skipConfirmation, "yes", false, "confirm --rollback")
	cmdutil.ApproveVar(flags, &m.scope.Approve)
	armory.MarkFlagsMutuallyExclusive("plan", "apply", "rollback", "list")
	armory.MarkFlagsOneRequired("plan", "apply", "rollback", "list")
	parent.AddCommand(armory, migrateValuesCommand())
	return parent
}

func (m *armoryFlags) run(o *cmdutil.Options, c *cobra.Command) error {
	switch {
	case m.applyMode && len(m.scope.Accounts) == 0:
		return cmdutil.UsageErrorf("--apply requires --accounts; use '*' for all accounts")
	case m.rollbackMode && m.waveID == 0 && len(m.scope.Accounts) == 0:
		return cmdutil.UsageErrorf("--rollback requires --wave (see --list) or --accounts")
	case m.rollbackMode && !m.skipConfirmation:
		return cmdutil.UsageErrorf("--rollback removes accounts from Spinnaker unless Clouddriver has its own definition of them; pass --yes to confirm")
	case m.inlineKubeconfigs && len(m.agentConfigFiles) == 0:
		return cmdutil.UsageErrorf("--inline requires --agent-config")
	case len(m.scope.GetApprove()) > 0 && !m.planMode && !m.applyMode:
		return cmdutil.UsageErrorf("--approve can be used only with --plan or --apply")
	}
	if err := handover.ValidateSubjects(m.scope.GetApprove()); err != nil {
		return cmdutil.UsageErrorf("--%v", err)
	}
	switch {
	case m.planMode:
		return m.showPlan(o, c)
	case m.applyMode:
		return m.runApply(o, c)
	case m.rollbackMode:
		return m.runRollback(o, c)
	}
	return m.listWaves(o, c)
}

// loadFiles reads the files that --kubeconfigs, --agent-config and --profile specify, and adds their contents to
// m.scope. It returns the findings for the Armory settings in the profiles.
func (m *armoryFlags) loadFiles() (settings []*adminv1.Finding, err error) {
	if len(m.scope.Accounts) == 0 {
		m.scope.Accounts = []string{"*"}
	}
	if m.scope.Kubeconfigs, err = readKubeconfigDir(m.kubeconfigDir, m.scope.GetAccounts()); err != nil {
		return nil, err
	}
	for _, file := range m.agentConfigFiles {
		entries, err := readAgentAccounts(file, m.inlineKubeconfigs)
		if err != nil {
			return nil, err
		}
		m.scope.Entries = append(m.scope.Entries, entries...)
	}
	for _, file := range m.profileFiles {
		names, found, err := ReadProfile(file)
		if err != nil {
			return nil, err
		}
		m.scope.Configured = append(m.scope.Configured, names...)
		settings = append(settings, found...)
	}
	return settings, nil
}

func (m *armoryFlags) showPlan(o *cmdutil.Options, c *cobra.Command) error {
	settings, err := m.loadFiles()
	if err != nil {
		return err
	}
	d, err := newMigrationClient(o, c)
	if err != nil {
		return err
	}
	plan, err := m.fetchComparedPlan(d)
	if err != nil {
		return err
	}
	plan.Settings = settings
	if err := o.Print(c.OutOrStdout(), plan, func(w io.Writer) { printPlan(w, plan) }); err != nil {
		return err
	}
	return countPlanStatuses(plan).blockedError()
}

func (m *armoryFlags) fetchComparedPlan(d *migrationClient) (*adminv1.PlanMigrationResponse, error) {
	plan, err := d.fetchPlan(&m.scope)
	if err != nil {
		return nil, err
	}
	return plan, d.compareReadyAccounts(&m.scope, plan)
}

func printPlan(w io.Writer, plan *adminv1.PlanMigrationResponse) {
	if len(plan.GetSteps()) == 0 {
		fmt.Fprintln(w, noArmoryAccountsMessage)
	} else {
		printPlanTable(w, plan, wordMigrated)
		countPlanStatuses(plan).print(w, wordMigrated)
		printComparisons(w, plan.GetSteps())
	}
	notes := map[string][]string{}
	for _, s := range plan.GetSteps() {
		for _, note := range s.GetNotes() {
			notes[note] = append(notes[note], s.GetAccount())
		}
	}
	for _, s := range plan.GetSteps() {
		if s.GetProblem() != "" && s.GetComparison() == nil {
			fmt.Fprintf(w, "\n%s: %s.\n  Fix: %s.\n", output.OneLine(s.GetAccount()), output.OneLine(s.GetProblem()),
				output.OneLine(s.GetFix()))
		}
	}
	for _, s := range plan.GetSteps() { // Print each note once, in account order.
		for _, note := range s.GetNotes() {
			if list := notes[note]; len(list) > 0 {
				fmt.Fprintf(w, "Note: %s (%s).\n", note, output.TruncateList(list))
				delete(notes, note)
			}
		}
	}
	if len(plan.GetSettings()) > 0 {
		fmt.Fprintln(w)
		output.PrintRow(w, "SETTING", "STATUS", "DETAILS")
	}
	for _, f := range plan.GetSettings() {
		output.PrintRow(w, f.GetCheck(), configcmd.FindingLevelLabel(f.GetLevel()), f.GetText())
	}
}

func (m *armoryFlags) runRollback(o *cmdutil.Options, c *cobra.Command) error {
	d, err := newMigrationClient(o, c)
	if err != nil {
		return err
	}
	response, err := d.rollBack(&adminv1.RollbackMigrationRequest{
		Wave:     m.waveID,
		Accounts: m.scope.GetAccounts(),
		Force:    m.force,
	})
	if err != nil {
		return d.addResumeHintIfInterrupted(err)
	}
	if len(response.GetResults()) == 0 {
		return cmdutil.NewError(cmdutil.ExitNotFound,
			"nothing to roll back: no wave contains a matching account; run \"fairlead migrate armory --list\" to see the waves")
	}
	return d.printRollbackResults(response, statusRolledBack)
}
