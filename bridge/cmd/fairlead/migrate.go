package main

import (
	"fmt"
	"io"
	"strings"
	"time"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// migrating are the flags of "migrate armory".
type migrating struct {
	plan, apply, rollback, list bool

	scope                adminv1.MigrationScope
	agentFiles, profiles []string
	kubeconfigs          string
	inline, force, yes   bool
	wave                 uint64
	wait                 time.Duration
}

const migrateLong = `Moves accounts of the Armory agent plugin over, wave by wave, and back. Its tables (kubesvc_…) are read and never changed.

  1. What would happen to some accounts; exit code 6 says that one is blocked, and the table says what to do:
       fairlead migrate armory --plan --accounts 'team-a-*'
  2. Move them, and wait until agents serve them. What is blocked stays; the same command goes on after Ctrl-C, and moves what was blocked then:
       fairlead migrate armory --apply --accounts 'team-a-*'
  3. Look at waves, and take one back: its accounts leave, and what they were before is in force again:
       fairlead migrate armory --list
       fairlead migrate armory --rollback --wave 3 --yes

Accounts that the Armory Scale Agent has as dynamic ones become dynamic accounts here. Those of an agent's file come with that agent, once it is ours: its
armory-agent.yml stays as it is. --agent-config armory-agent.yml tells of files whose agents were never connected; with --inline their kubeconfigs are read here, and the
accounts are given to agents. --profile clouddriver-local.yml tells of Clouddriver's own accounts, and says what becomes of its kubesvc settings.

While the Armory Scale Agent's plugin is still on, --apply --prepare gives accounts to agents without writing Clouddriver's cache: deploys can be tried (fairlead kubectl), and
caching begins by itself once a Clouddriver runs without that plugin.`

func migrateCommand(o *options) *cobra.Command {
	parent := &cobra.Command{Use: "migrate", Short: "Move over from another product"}
	var m migrating
	armory := &cobra.Command{
		Use:   "armory --plan | --apply | --rollback | --list",
		Short: "Move the Armory agent plugin's accounts over, wave by wave, and back",
		Long:  migrateLong,
		Args:  cobra.NoArgs,
		RunE:  func(c *cobra.Command, _ []string) error { return m.run(o, c) },
	}
	flags := armory.Flags()
	flags.BoolVar(&m.plan, "plan", false, "say what would happen, and do nothing")
	flags.BoolVar(&m.apply, "apply", false, "move accounts")
	flags.BoolVar(&m.rollback, "rollback", false, "take accounts back that were moved")
	flags.BoolVar(&m.list, "list", false, "the waves, and how their accounts are")
	flags.StringSliceVar(&m.scope.Accounts, "accounts", nil,
		"patterns of accounts, * for any characters; with --plan: all, unless it says otherwise")
	flags.Uint64Var(&m.wave, "wave", 0, "with --rollback and --list: this wave")
	flags.StringSliceVar(&m.agentFiles, "agent-config", nil,
		"armory-agent.yml of agents whose accounts the database does not have")
	flags.BoolVar(&m.inline, "inline", false,
		"give the accounts of --agent-config to agents, with the kubeconfigs that lie here")
	flags.StringVar(&m.kubeconfigs, "kubeconfigs", "",
		"a directory of kubeconfigs, each named as its account: they are taken instead of those in kubesvc_accounts")
	flags.StringSliceVar(&m.profiles, "profile", nil, "profiles of Clouddriver, or a SpinnakerService")
	flags.StringToStringVar(&m.scope.Zones, "zone", nil,
		"OLD=NEW: what a zone of the Armory Scale Agent is now; OLD= for any zone")
	flags.BoolVar(&m.scope.Prepare, "prepare", false,
		"with --plan and --apply, while the Armory Scale Agent's plugin is on: caching waits until it is off")
	flags.BoolVar(&m.scope.OldPluginOff, "old-plugin-off", false,
		"the Armory Scale Agent's plugin is off, though no Clouddriver calls this bridge, and its tables were written within the last ten minutes")
	flags.DurationVar(&m.wait, "wait", 2*time.Minute, "with --apply: how long to wait until accounts are usable")
	flags.BoolVar(&m.force, "force", false, "with --rollback: also accounts that were changed since")
	flags.BoolVar(&m.yes, "yes", false, "with --rollback: do it")
	armory.MarkFlagsMutuallyExclusive("plan", "apply", "rollback", "list")
	armory.MarkFlagsOneRequired("plan", "apply", "rollback", "list")
	parent.AddCommand(armory, migrateValuesCommand())
	return parent
}

func (m *migrating) run(o *options, c *cobra.Command) error {
	switch {
	case m.apply && len(m.scope.Accounts) == 0:
		return usage("--accounts: say which ones; '*' for all")
	case m.rollback && m.wave == 0 && len(m.scope.Accounts) == 0:
		return usage("--rollback: say which --wave (see --list), or which --accounts")
	case m.rollback && !m.yes:
		return usage("--rollback: takes accounts out of Clouddriver that have no entry of their own there; say --yes to do it")
	case m.inline && len(m.agentFiles) == 0:
		return usage("--inline: of which --agent-config?")
	}
	switch {
	case m.plan:
		return m.showPlan(o, c)
	case m.apply:
		return m.move(o, c)
	case m.rollback:
		return m.takeBack(o, c)
	}
	return m.listWaves(o, c)
}

// gather reads the files that were named.
func (m *migrating) gather() (settings []*adminv1.Finding, err error) {
	if len(m.scope.Accounts) == 0 {
		m.scope.Accounts = []string{"*"}
	}
	if m.scope.Kubeconfigs, err = kubeconfigsIn(m.kubeconfigs, m.scope.GetAccounts()); err != nil {
		return nil, err
	}
	for _, file := range m.agentFiles {
		entries, err := agentEntries(file, m.inline)
		if err != nil {
			return nil, err
		}
		m.scope.Entries = append(m.scope.Entries, entries...)
	}
	for _, file := range m.profiles {
		names, found, err := profileOf(file)
		if err != nil {
			return nil, err
		}
		m.scope.Configured = append(m.scope.Configured, names...)
		settings = append(settings, found...)
	}
	return settings, nil
}

func (m *migrating) showPlan(o *options, c *cobra.Command) error {
	settings, err := m.gather()
	if err != nil {
		return err
	}
	answer, err := ask(o, c, api.PlanMigration, &adminv1.PlanMigrationRequest{Scope: &m.scope})
	if err != nil {
		return err
	}
	answer.Settings = settings
	counts := map[string]int{}
	for _, s := range answer.GetSteps() {
		counts[s.GetVerdict()]++
	}
	err = o.print(c.OutOrStdout(), answer, func(w io.Writer) { printPlan(w, answer, counts) })
	if err == nil && counts["blocked"] > 0 {
		err = &failure{exitFault, fmt.Sprintf("%d accounts are blocked; --apply leaves them as they are",
			counts["blocked"])}
	}
	return err
}

func printPlan(w io.Writer, plan *adminv1.PlanMigrationResponse, counts map[string]int) {
	if len(plan.GetSteps()) == 0 {
		fmt.Fprintln(w, "The Armory Scale Agent has no such account, and no file names one.")
	} else {
		row(w, "ACCOUNT", "PLAN", "NOW", "BECOMES")
	}
	notes := map[string][]string{}
	for _, s := range plan.GetSteps() {
		row(w, s.GetAccount(), s.GetVerdict(), s.GetNow(), s.GetBecomes())
		for _, note := range s.GetNotes() {
			notes[note] = append(notes[note], s.GetAccount())
		}
	}
	if len(plan.GetSteps()) > 0 {
		fmt.Fprintf(w, "\n%d ready, %d here already, %d blocked.\n", counts["ready"], counts["here"], counts["blocked"])
	}
	for _, s := range plan.GetSteps() {
		if s.GetProblem() != "" {
			fmt.Fprintf(w, "\n%s: %s.\n  To do: %s.\n", line(s.GetAccount()), line(s.GetProblem()), line(s.GetFix()))
		}
	}
	for _, s := range plan.GetSteps() { // in the order of accounts, each once
		for _, note := range s.GetNotes() {
			if list := notes[note]; len(list) > 0 {
				fmt.Fprintf(w, "Note: %s (%s).\n", note, few(list))
				delete(notes, note)
			}
		}
	}
	if len(plan.GetSettings()) > 0 {
		fmt.Fprintln(w)
		row(w, "SETTING", "FATE", "WHERE")
	}
	for _, f := range plan.GetSettings() {
		row(w, f.GetCheck(), f.GetLevel(), f.GetText())
	}
}

// line is a text of others' as a part of a line, without what steers a terminal.
func line(text string) string { return strings.Join(strings.Fields(strings.Map(shown, text)), " ") }

// few names some accounts of many.
func few(names []string) string {
	const most = 5
	if len(names) <= most {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
}

func (m *migrating) takeBack(o *options, c *cobra.Command) error {
	client, err := o.client()
	if err != nil {
		return err
	}
	response, err := client.RollbackMigration(c.Context(), connect.NewRequest(&adminv1.RollbackMigrationRequest{
		Wave:     m.wave,
		Accounts: m.scope.GetAccounts(),
		Force:    m.force,
	}))
	if err != nil {
		return again(o, err)
	}
	if len(response.Msg.GetResults()) == 0 {
		return &failure{exitNotFound,
			"no wave holds such accounts (any more); \"fairlead migrate armory --list\" shows what was moved"}
	}
	return tookBack(o, c, response.Msg)
}

// tookBack says which accounts are as they were before.
func tookBack(o *options, c *cobra.Command, response *adminv1.RollbackMigrationResponse) error {
	list := response.GetResults()
	left := 0
	for _, r := range list {
		if !r.GetDone() {
			left++
		}
	}
	err := o.print(c.OutOrStdout(), response, func(w io.Writer) {
		row(w, "ACCOUNT", "RESULT", "REASON")
		for _, r := range list {
			row(w, r.GetAccount(), map[bool]string{true: "taken back", false: "left"}[r.GetDone()], r.GetReason())
		}
		fmt.Fprintf(w, "\n%d of %d accounts are as they were before.\n", len(list)-left, len(list))
	})
	if err == nil && left > 0 {
		err = fmt.Errorf("%d of %d accounts were not taken back", left, len(list))
	}
	return err
}

// again says of an interrupted command that it may be repeated.
func again(o *options, err error) error {
	if err != nil && o.codeOf(err) == exitInterrupted {
		return &failure{exitInterrupted,
			"interrupted: what has begun goes on in the bridges, and the same command goes on where it was"}
	}
	return err
}

func (m *migrating) listWaves(o *options, c *cobra.Command) error {
	client, err := o.client()
	if err != nil {
		return err
	}
	request := &adminv1.ListWavesRequest{}
	if m.wave != 0 {
		request.Waves = []uint64{m.wave}
	}
	response, err := client.ListWaves(c.Context(), connect.NewRequest(request))
	if err != nil {
		return err
	}
	waves := response.Msg.GetWaves()
	if m.wave != 0 && len(waves) == 0 {
		return &failure{exitNotFound, fmt.Sprintf("there is no wave %d", m.wave)}
	}
	return o.print(c.OutOrStdout(), response.Msg, func(w io.Writer) {
		if m.wave != 0 {
			printWave(w, waves[0])
			return
		}
		printWaves(w, waves, time.Now())
	})
}

func printWaves(w io.Writer, waves []*adminv1.Wave, now time.Time) {
	if len(waves) == 0 {
		fmt.Fprintln(w, "Nothing was moved yet; \"fairlead migrate armory --plan\" shows what could be.")
		return
	}
	row(w, "WAVE", "BEGUN", "BY", "ACCOUNTS", "MOVED", "USABLE", "NOT YET", "TAKEN BACK")
	for _, wave := range waves {
		n := counted(wave.GetAccounts())
		row(w, fmt.Sprint(wave.GetWave()), ago(wave.GetCreated(), now), wave.GetActor(),
			strings.Join(wave.GetAccountsAsked(), ","), fmt.Sprint(len(wave.GetAccounts())),
			fmt.Sprint(n.usable+n.stored), fmt.Sprint(n.failed+n.waiting), fmt.Sprint(n.back))
	}
}

func printWave(w io.Writer, wave *adminv1.Wave) {
	row(w, "ACCOUNT", "RESULT", "STATE", "AT", "REASON")
	for _, a := range wave.GetAccounts() {
		result, reason := stands(a)
		row(w, a.GetAccount(), result, a.GetState(), a.GetPlace(), reason)
	}
}
