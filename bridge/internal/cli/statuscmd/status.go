// Package statuscmd implements "fairlead status", which summarizes bridges, agents and accounts.
package statuscmd

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/admin/accounthealth"
	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	"github.com/fairlead/fairlead/bridge/internal/core/config"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// NewCommand returns the "status" command.
func NewCommand(o *cmdutil.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "status",
		Short: "Show the problems of the installation and a summary of account health",
		Long: `Show the problems of the installation, each with its severity and the next command. The output also
includes the bridge's version, CA pin and cache mode, a summary of account health, and the agents
that are connected to this bridge. Run "fairlead agent list" to see the agents of all bridges.

While you move built-in accounts to agents, the output also shows how many have moved, and what the
others lack.

The exit code is 0 whenever the bridge responds, even with problems. For a script that must fail on
an error, use "fairlead doctor".`,
		Example: `  fairlead status
  fairlead status -o json`,
		Args: cmdutil.RangeArgs(0, 0),
		RunE: func(c *cobra.Command, _ []string) error {
			status, err := cmdutil.Call(o, c, cmdutil.AdminClient.GetStatus, &adminv1.GetStatusRequest{})
			if err != nil {
				return err
			}
			slices.SortStableFunc(status.GetSessions(), func(a, b *adminv1.Session) int {
				return cmp.Or(cmp.Compare(a.GetAgent(), b.GetAgent()), cmp.Compare(a.GetInstance(), b.GetInstance()))
			})
			return o.Print(c.OutOrStdout(), status, func(w io.Writer) {
				printProblems(w, status, time.Now())
				printStatus(o, w, status, time.Now())
				// Print the status even if the accounts cannot be listed, because the status helps to diagnose that
				// failure.
				if accounts, err := cmdutil.Call(o, c, cmdutil.AdminClient.ListAccounts,
					&adminv1.ListAccountsRequest{}); err != nil {
					output.PrintRow(w, "ACCOUNTS", "unknown ("+err.Error()+")")
				} else {
					printHealthSummary(w, accounts.GetAccounts())
				}
				printMoveProgress(w, status.GetMoveProgress())
				fmt.Fprintln(w)
				printSessions(o, w, status, time.Now())
			})
		},
	}
}

// printHealthSummary prints the number of accounts for each health value. For a value that is not routine, it also
// prints a few account names. A last row names the accounts with a kind or namespace that cannot be listed.
func printHealthSummary(w io.Writer, accounts []*adminv1.Account) {
	if len(accounts) == 0 {
		output.PrintRow(w, "ACCOUNTS", "0 ("+accounthealth.NoAccountsAdvice+")")
		return
	}
	names := map[accounthealth.Health][]string{}
	var incomplete []string
	for _, a := range accounts {
		health := accounthealth.ForAccount(a)
		names[health] = append(names[health], a.GetName())
		if len(a.GetListFailures()) > 0 {
			incomplete = append(incomplete, a.GetName())
		}
	}
	output.PrintRow(w, "ACCOUNTS", fmt.Sprint(len(accounts)))
	for _, health := range accounthealth.All() {
		list := names[health]
		if len(list) == 0 {
			continue
		}
		text := fmt.Sprint(len(list))
		if health != accounthealth.Healthy && health != accounthealth.Reconnecting {
			text += " (" + output.TruncateList(list) + ")"
		}
		fmt.Fprintf(w, "  %s\t%s\n", health, output.OneLine(text))
	}
	if len(incomplete) > 0 {
		output.PrintRow(w, "NOT FULLY CACHED", fmt.Sprintf("%d (%s)", len(incomplete), output.TruncateList(incomplete)))
	}
}

// printMoveProgress prints how many built-in accounts have moved, and what the others lack. p may be nil.
func printMoveProgress(w io.Writer, p *adminv1.MoveProgress) {
	if p == nil {
		return
	}
	fmt.Fprintln(w)
	output.PrintRow(w, "BUILT-IN ACCOUNTS", fmt.Sprintf("%d of %d moved", p.GetMoved(), p.GetTotal()))
	for _, remaining := range p.GetRemaining() {
		names := remaining.GetAccounts()
		fmt.Fprintf(w, "  %d %s\n", len(names), output.OneLine(remaining.GetText()+": "+output.TruncateList(names)))
		fmt.Fprintf(w, "    run: %s\n", output.OneLine(remaining.GetCommand()))
	}
}

func printStatus(o *cmdutil.Options, w io.Writer, s *adminv1.GetStatusResponse, now time.Time) {
	output.PrintRow(w, "BRIDGE", s.GetBridge())
	if location, found := o.BridgeLocation(); found {
		output.PrintRow(w, "CONTEXT", location.Context)
		output.PrintRow(w, "POD", location.Namespace+"/"+location.Pod)
	}
	output.PrintRow(w, "VERSION", s.GetVersion())
	output.PrintRow(w, "STARTED", output.FormatAgo(s.GetStarted(), now))
	output.PrintRow(w, "CA PIN", s.GetCaPin())
	// The bridge omits its key and its totals for a team role.
	key, hasTotals := s.GetSealingKey(), s.GetSealingKey() != ""
	if previous := s.GetFormerKeys(); len(previous) > 0 {
		key += " (previous: " + output.TruncateList(previous) + ")"
	}
	if hasTotals {
		output.PrintRow(w, "ENCRYPTION KEY", key)
	}
	if s.GetCacheMode() == config.CacheModePolling {
		output.PrintRow(w, "CACHE MODE",
			"polling (Clouddriver polls through the agents; no applications, search or resync)")
	} else {
		output.PrintRow(w, "CACHE MODE", cmp.Or(s.GetCacheMode(), config.CacheModeSQL))
	}
	if hasTotals && s.GetCacheMode() != config.CacheModePolling {
		output.PrintRow(w, "CACHE WRITES", fmt.Sprintf("%d rows, %d links", s.GetRowsWritten(), s.GetLinksWritten()))
	}
	if hasTotals {
		output.PrintRow(w, "OPERATIONS", fmt.Sprint(s.GetOperations()))
	}
}

func printSessions(o *cmdutil.Options, w io.Writer, s *adminv1.GetStatusResponse, now time.Time) {
	if len(s.GetSessions()) == 0 {
		fmt.Fprintln(w, `No agent is connected to this bridge. Run "fairlead agent list" to see the agents of all bridges.`)
		return
	}
	output.PrintRow(w, o.AppendWideCells([]string{"AGENT", "VERSION", "ADDRESS", "CONNECTED", "ACCOUNTS"}, "CAPABILITY",
		"INSTANCE", "SESSION", "OUTDATED")...)
	for _, v := range s.GetSessions() {
		output.PrintRow(w, o.AppendWideCells([]string{v.GetAgent(), v.GetVersion(), v.GetRemoteAddress(),
			output.FormatAgo(v.GetSince(),
				now),
			output.TruncateList(v.GetAccounts())},
			fmt.Sprint(v.GetCapability()), v.GetInstance(), v.GetSession(), v.GetOutdated())...)
	}
	for _, v := range s.GetSessions() {
		if v.GetOutdated() != "" {
			fmt.Fprintln(w, "\n"+`Some agents are outdated. Run "fairlead agent upgrade --dry-run".`)
			break
		}
	}
}
