package main

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/accounts/accounthealth"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func statusCommand(o *options) *cobra.Command {
	return &cobra.Command{
		Use:   "status",
		Short: "Show the status of a bridge and a summary of account health",
		Long: `Show the bridge's version, CA pin, and problems. The output also includes a summary of account
health and the agents that are connected to this bridge. Run "fairlead agent list" to see the agents
of all bridges.`,
		Example: `  fairlead status
  fairlead status -o json`,
		Args: arguments(0, 0),
		RunE: func(c *cobra.Command, _ []string) error {
			status, err := ask(o, c, api.GetStatus, &adminv1.GetStatusRequest{})
			if err != nil {
				return err
			}
			slices.SortStableFunc(status.GetSessions(), func(a, b *adminv1.Session) int {
				return cmp.Or(cmp.Compare(a.GetAgent(), b.GetAgent()), cmp.Compare(a.GetInstance(), b.GetInstance()))
			})
			return o.print(c.OutOrStdout(), status, func(w io.Writer) {
				o.printStatus(w, status, time.Now())
				// The status is most needed when the bridge cannot list its accounts.
				if accounts, err := ask(o, c, api.ListAccounts, &adminv1.ListAccountsRequest{}); err != nil {
					row(w, "ACCOUNTS", "unknown ("+err.Error()+")")
				} else {
					printHealthSummary(w, accounts.GetAccounts())
				}
				fmt.Fprintln(w)
				o.printSessions(w, status, time.Now())
			})
		},
	}
}

// printHealthSummary counts accounts by health, and names the first few of each kind that is not healthy.
func printHealthSummary(w io.Writer, accounts []*adminv1.Account) {
	names := map[accounthealth.Health][]string{}
	for _, a := range accounts {
		health := accounthealth.Of(a)
		names[health] = append(names[health], a.GetName())
	}
	row(w, "ACCOUNTS", fmt.Sprint(len(accounts)))
	for _, health := range accounthealth.All() {
		list := names[health]
		if len(list) == 0 {
			continue
		}
		text := fmt.Sprint(len(list))
		if health != accounthealth.Healthy {
			text += " (" + some(list) + ")"
		}
		fmt.Fprintf(w, "  %s\t%s\n", health, oneLine(text))
	}
}

func (o *options) printStatus(w io.Writer, s *adminv1.GetStatusResponse, now time.Time) {
	row(w, "BRIDGE", s.GetBridge())
	if location, found := o.bridgeLocation(); found {
		row(w, "CONTEXT", location.Context)
		row(w, "POD", location.Namespace+"/"+location.Pod)
	}
	row(w, "VERSION", s.GetVersion())
	row(w, "STARTED", ago(s.GetStarted(), now))
	row(w, "CA PIN", s.GetCaPin())
	key := s.GetSealingKey()
	if previous := s.GetFormerKeys(); len(previous) > 0 {
		key += " (previous: " + some(previous) + ")"
	}
	row(w, "ENCRYPTION KEY", key)
	row(w, "CACHE WRITES", fmt.Sprintf("%d rows, %d links", s.GetRowsWritten(), s.GetLinksWritten()))
	row(w, "OPERATIONS", fmt.Sprint(s.GetOperations()))
	if len(s.GetProblems()) == 0 {
		row(w, "PROBLEMS", "none")
	}
	for _, p := range s.GetProblems() {
		row(w, "PROBLEM", p)
	}
}

func (o *options) printSessions(w io.Writer, s *adminv1.GetStatusResponse, now time.Time) {
	if len(s.GetSessions()) == 0 {
		fmt.Fprintln(w, `No agent is connected to this bridge. Run "fairlead agent list" to see the agents of all bridges.`)
		return
	}
	row(w, o.withMore([]string{"AGENT", "VERSION", "ADDRESS", "CONNECTED", "ACCOUNTS"}, "CAPABILITY", "INSTANCE",
		"SESSION", "OUTDATED")...)
	for _, v := range s.GetSessions() {
		row(w, o.withMore([]string{v.GetAgent(), v.GetVersion(), v.GetRemoteAddress(), ago(v.GetSince(), now),
			some(v.GetAccounts())},
			fmt.Sprint(v.GetCapability()), v.GetInstance(), v.GetSession(), v.GetOutdated())...)
	}
}
