package main

import (
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/identity"
	"github.com/fairlead/fairlead/bridge/internal/shell"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

const adoptLong = `Says of each Kubernetes account that Clouddriver serves by itself whether agents can serve it, and moves them,
some at a time, while pipelines run.

  fairlead adopt                                 ready, here already, or blocked: why, and what to do
  fairlead adopt --apply --accounts 'prod-*'     move a tenth, watch it for half a minute, move the next tenth
  fairlead adopt --rollback --yes                take them back

Nothing in Clouddriver's configuration or storage is changed: its own entries rest while agents serve the
accounts, are followed when they change, and are in force again when accounts are taken back. --apply stops at the
first trouble: an account that is not usable in time, views that are not live, an operation that failed. The same
command goes on where it was, also after Ctrl-C: what was moved has to be usable, and the last wave is watched again.
To go on without an account that is not usable: fairlead account deactivate NAME.`

// adopting are the flags of "adopt".
type adopting struct {
	apply, rollback, yes bool
	accounts             []string
	wave                 string
	wait, watch          time.Duration
}

func adoptCommand(o *options) *cobra.Command {
	var a adopting
	adopt := &cobra.Command{
		Use:   "adopt [--apply | --rollback]",
		Short: "Have agents serve the accounts that Clouddriver serves by itself, wave by wave, and back",
		Long:  adoptLong,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 0 {
				return fmt.Errorf("%q is too much; accounts are named by --accounts %s", args[0],
					shell.Word(strings.Join(args, ",")))
			}
			return nil
		},
		RunE: func(c *cobra.Command, _ []string) error { return a.run(o, c) },
	}
	flags := adopt.Flags()
	flags.BoolVar(&a.apply, "apply", false, "move accounts")
	flags.BoolVar(&a.rollback, "rollback", false, "take accounts back that were moved")
	flags.BoolVar(&a.yes, "yes", false, "with --rollback: do it")
	flags.StringSliceVar(&a.accounts, "accounts", []string{"*"}, "patterns of accounts, * for any characters")
	flags.StringVar(&a.wave, "wave", "10%", "with --apply: how many accounts at a time, or which share of them")
	flags.DurationVar(&a.wait, "wait", 2*time.Minute, "with --apply: how long a wave may take until it is usable")
	flags.DurationVar(&a.watch, "watch", 30*time.Second, "with --apply: how long a wave has to go well before the next one")
	adopt.MarkFlagsMutuallyExclusive("apply", "rollback")
	return adopt
}

// check refuses flags that would not be followed: "--rollback --wave 1" must not take back all waves.
func (a *adopting) check(c *cobra.Command) error {
	for _, flag := range []string{"wave", "wait", "watch"} {
		if c.Flags().Changed(flag) && !a.apply {
			return usage("--%s: is for --apply; --accounts says which accounts are meant", flag)
		}
	}
	switch err := identity.CheckPatterns(a.accounts); {
	case err != nil:
		return usage("--%v", err)
	case a.wait < 0:
		return usage("--wait: %s: want a time that is not negative (2m)", a.wait)
	case a.watch < 0:
		return usage("--watch: %s: want a time that is not negative (30s)", a.watch)
	case a.rollback && !a.yes:
		return usage("--rollback: Clouddriver's own kubectl has to reach these clusters again; say --yes to do it")
	}
	_, err := portion(a.wave, 1)
	return err
}

func (a *adopting) run(o *options, c *cobra.Command) error {
	if err := a.check(c); err != nil {
		return err
	}
	client, err := o.client()
	if err != nil {
		return err
	}
	if a.rollback {
		return a.takeBack(o, c, client)
	}
	o.doing = "asks Clouddriver for its accounts"
	response, err := client.PlanMigration(c.Context(),
		connect.NewRequest(&adminv1.PlanMigrationRequest{Scope: a.scope(0)}))
	o.doing = ""
	if err != nil {
		return err
	}
	if a.apply {
		return a.move(o, c, client, response.Msg)
	}
	return a.showPlan(o, c, response.Msg)
}

func (a *adopting) scope(maximum uint32) *adminv1.MigrationScope {
	return &adminv1.MigrationScope{Accounts: a.accounts, Clouddriver: true, Maximum: maximum}
}

// portion reads --wave: how many of all accounts are moved at a time.
func portion(text string, all int) (uint32, error) {
	number, share := strings.CutSuffix(strings.TrimSpace(text), "%")
	n, err := strconv.ParseUint(strings.TrimSpace(number), 10, 31)
	if err != nil || n == 0 || share && n > 100 {
		return 0, usage("--wave: %q: want a number of accounts (25) or a share (10%%)", text)
	}
	if share {
		n = (uint64(all)*n + 99) / 100
	}
	return uint32(max(n, 1)), nil
}

func (a *adopting) showPlan(o *options, c *cobra.Command, plan *adminv1.PlanMigrationResponse) error {
	err := o.print(c.OutOrStdout(), plan, func(w io.Writer) {
		if len(plan.GetSteps()) > 0 {
			row(w, "ACCOUNT", "PLAN", "NOW", "BECOMES")
		}
		for _, s := range plan.GetSteps() {
			row(w, s.GetAccount(), s.GetVerdict(), s.GetNow(), s.GetBecomes())
		}
	})
	if err != nil {
		return err
	}
	counts := map[string]int{}
	for _, s := range plan.GetSteps() {
		counts[s.GetVerdict()]++
	}
	blocked := counts["blocked"]
	if !o.forPrograms() {
		out := c.OutOrStdout()
		if len(plan.GetSteps()) == 0 {
			fmt.Fprintln(out, "Clouddriver has no such account by itself.")
			return nil
		}
		fmt.Fprintf(out, "\n%d ready, %d here already, %d blocked.\n", counts["ready"], counts["here"], blocked)
		obstacles(out, plan.GetSteps())
		if counts["ready"] > 0 {
			fmt.Fprintln(out, "\nTo move what is ready: "+a.command("--apply"))
		}
	}
	if blocked > 0 {
		return &failure{exitFault, fmt.Sprintf("%d accounts are blocked; --apply leaves them as they are", blocked)}
	}
	return nil
}

// obstacles says what blocks accounts, each thing once: of hundreds of accounts many have the same problem.
func obstacles(w io.Writer, steps []*adminv1.MigrationStep) {
	type obstacle struct{ problem, fix string }
	names := map[obstacle][]string{}
	var order []obstacle
	for _, s := range steps {
		if s.GetProblem() == "" {
			continue
		}
		// The fix may name the account.
		what := obstacle{line(s.GetProblem()), line(strings.ReplaceAll(s.GetFix(), s.GetAccount(), "NAME"))}
		if names[what] == nil {
			order = append(order, what)
		}
		names[what] = append(names[what], line(s.GetAccount()))
	}
	slices.SortStableFunc(order, func(a, b obstacle) int { return len(names[b]) - len(names[a]) })
	for _, what := range order {
		fmt.Fprintf(w, "\n%d blocked (%s): %s.\n", len(names[what]), few(names[what]), what.problem)
		fmt.Fprintf(w, "  To do: %s.\n", what.fix)
	}
}

// command is "fairlead adopt" with some flags, for the same accounts.
func (a *adopting) command(flags string) string {
	if slices.Equal(a.accounts, []string{"*"}) {
		return "fairlead adopt " + flags
	}
	return "fairlead adopt " + flags + " --accounts " + shell.Word(strings.Join(a.accounts, ","))
}

// resumable says of a command that was interrupted, or has lost its bridge, that it may be repeated.
func resumable(o *options, err error) error {
	if o.codeOf(err) == exitUnreachable {
		return &failure{exitUnreachable, err.Error() + "\nWhat has begun goes on in the bridges, and so does the same command."}
	}
	return again(o, err)
}
