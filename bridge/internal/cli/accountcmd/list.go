package accountcmd

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/fairlead/fairlead/bridge/internal/admin/accounthealth"
	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func listAccountsCommand(o *cmdutil.Options) *cobra.Command {
	var states []string
	var selector string
	var watch bool
	list := &cobra.Command{
		Use:     "list [PATTERN...]",
		Aliases: []string{"ls"},
		Short:   "List accounts and their health",
		Long: `List accounts and their health. Accounts that have problems appear first in the table. In a PATTERN,
* matches any characters. Filters apply to every output format.

With --watch, the command keeps running and prints an account again whenever it changes. An account
that is removed or no longer matches the filters is printed one last time. The watch continues after
a bridge restart. Press Ctrl-C to stop it.`,
		Example: `  fairlead account list
  fairlead account list 'prod-*' --state degraded,disconnected
  fairlead account list -l 'env=prod,region in (eu,us)' -o name
  fairlead account list --watch`,
		RunE: func(c *cobra.Command, args []string) error {
			filter, err := newAccountFilter(args, states, selector)
			if err != nil {
				return err
			}
			return listAccounts(o, c, filter, watch)
		},
	}
	flags := list.Flags()
	flags.StringSliceVar(&states, "state", nil, "filter by health (healthy, degraded, disconnected, reconnecting, "+
		"syncing, paused, frozen, waiting, returning) or by the state field of the JSON output")
	flags.StringVarP(&selector, "selector", "l", "", "filter by a Kubernetes label selector, such as env=prod,tier!=edge")
	flags.BoolVarP(&watch, "watch", "w", false, "keep running and print accounts when they change")
	return cmdutil.WithNameOutput(list)
}

func listAccounts(o *cmdutil.Options, c *cobra.Command, filter *accountFilter, watch bool) error {
	response, err := cmdutil.Call(o, c, cmdutil.AdminClient.ListAccounts, &adminv1.ListAccountsRequest{})
	if err != nil {
		return err
	}
	if watch {
		return watchAccounts(o, c, filter, response.GetAccounts())
	}
	accounts := filter.apply(response.GetAccounts())
	response.Accounts = accounts
	return o.PrintList(c.OutOrStdout(), response, output.Names(accounts, (*adminv1.Account).GetName),
		func(w io.Writer) {
			switch {
			case len(accounts) > 0:
				printAccounts(o, w, accounts, time.Now())
			case filter.isEmpty():
				fmt.Fprintln(w, "No accounts found: "+accounthealth.NoAccountsAdvice+".")
			default:
				fmt.Fprintln(w, "No accounts match the filters.")
			}
		})
}

func printAccounts(o *cmdutil.Options, w io.Writer, accounts []*adminv1.Account, now time.Time) {
	output.PrintRow(w, accountColumns(o.IsWide())...)
	for _, a := range sortByUrgency(accounts) {
		output.PrintRow(w, accountCells(a, o.IsWide(), now)...)
	}
}

func sortByUrgency(accounts []*adminv1.Account) []*adminv1.Account {
	rank := func(a *adminv1.Account) int {
		switch {
		case accounthealth.StateOf(a).IsMoving():
			return 2
		case a.GetProblem() != "":
			return 0
		case accounthealth.ForAccount(a).NeedsAttention():
			return 1
		case accounthealth.ForAccount(a) != accounthealth.Healthy:
			return 2
		}
		return 3
	}
	return slices.SortedStableFunc(slices.Values(accounts),
		func(a, b *adminv1.Account) int { return rank(a) - rank(b) })
}

func accountColumns(wide bool) []string {
	columns := []string{"ACCOUNT", "HEALTH", "CONNECTION", "AGENT", "LAST SEEN", "KUBERNETES", "NAMESPACES", "KINDS"}
	if wide {
		columns = append(columns, "SINCE", "EPOCH", "BRIDGES", "PENDING", "LABELS")
	}
	return append(columns, "REASON")
}

func accountCells(a *adminv1.Account, wide bool, now time.Time) []string {
	lastSeen := output.FormatAgo(a.GetLastSeen(), now)
	switch {
	case a.GetState() == "released" || a.GetState() == "returning":
		lastSeen = "" // The built-in provider may be serving the account.
	case accounthealth.ConnectionStatus(a) == "Connected":
		lastSeen = "now"
	}
	kinds := ""
	if n := accounthealth.KindCount(a); n > 0 {
		kinds = fmt.Sprintf("%d of %d live", len(a.GetKindsLive()), n)
	} else if failing := accounthealth.FailingKinds(a); len(failing) > 0 {
		kinds = fmt.Sprintf("%d failing", len(failing))
	} else if a.GetPolling() && a.GetState() == "connected" {
		kinds = "polling"
	}
	cells := []string{a.GetName(), accounthealth.ForAccount(a).String(), accounthealth.ConnectionStatus(a),
		a.GetAgent(), lastSeen, a.GetServerVersion(), accounthealth.FormatNamespaceCount(a), kinds}
	if wide {
		cells = append(cells, output.FormatAgo(a.GetSince(), now), fmt.Sprint(a.GetEpoch()),
			output.TruncateList(a.GetBridges()),
			output.TruncateList(a.GetKindsPending()), labels.Set(a.GetLabels()).String())
	}
	return append(cells, unhealthyReason(a))
}

// unhealthyReason returns why an account is not healthy. It returns "" for a healthy account.
func unhealthyReason(a *adminv1.Account) string {
	var reasons []string
	switch state := accounthealth.StateOf(a); state {
	case "waiting":
		return a.GetProblem()
	case "returning":
		return "moving back to the built-in Kubernetes provider"
	case "connected":
		if accounthealth.ForAccount(a) == accounthealth.Syncing {
			reasons = append(reasons, accounthealth.SyncReason(a))
		}
	case "stale":
		if accounthealth.IsReconnecting(a) {
			reasons = append(reasons, "waiting for the agent to reconnect")
		} else if !accounthealth.IsNotLoaded(a) {
			reasons = append(reasons, "the agent is not connected")
		}
	case "paused":
		reasons = append(reasons, "cache updates are paused")
	case "released":
		reasons = append(reasons, "moved back to the built-in Kubernetes provider")
	default:
		if a.GetProblem() == "" {
			reasons = append(reasons, "no agent serves the account (state: "+state.Label()+")")
		}
	}
	if a.GetProblem() != "" {
		reasons = append(reasons, a.GetProblem())
	}
	if f := a.GetFreeze(); f != nil {
		reasons = append(reasons, fmt.Sprintf("frozen until %s (%s)", f.GetUntil().AsTime().Local().
			Format(output.TimeLayout), f.GetReason()))
	}
	return strings.Join(reasons, "; ")
}
