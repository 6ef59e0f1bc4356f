// Package accountcmd implements "fairlead account", which shows accounts, controls their caching and manages dynamic
// accounts.
package accountcmd

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/fairlead/fairlead/bridge/internal/admin/accounthealth"
	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	"github.com/fairlead/fairlead/internal/reasoncode"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// NewCommand returns the "account" command.
func NewCommand(o *cmdutil.Options) *cobra.Command {
	accounts := &cobra.Command{
		Use:     "account",
		Aliases: []string{"accounts"},
		Short:   "List, inspect, and remove accounts",
		Long: `List, inspect, and remove accounts. An account represents a Kubernetes cluster in Spinnaker.

To add a cluster, use "fairlead agent join". To move a built-in account to its agent, use
"fairlead adopt --apply". To move it back, use "fairlead adopt --rollback".

An agent usually declares its account in its configuration. The bridge can also store dynamic
accounts with their kubeconfigs, and assign them to agents that can reach their clusters.`,
	}
	accounts.AddCommand(dynamicCommands(o)...)
	accounts.AddCommand(listAccountsCommand(o), showCommand(o), removeAccountCommand(o),
		pauseCommand(o), releaseCommand(o), resumeCommand(o), resyncCommand(o), acknowledgeCommand(o),
		withClusterFlag(o, allowReplacementCommand(o)))

	cmdutil.GroupCommands(accounts, "basic", "Basic Commands:", "list", "show", "remove", "acknowledge")
	cmdutil.GroupCommands(accounts, "cache", "Cache Commands:", "pause", "resume", "resync")
	cmdutil.GroupCommands(accounts, "dynamic", "Dynamic Account Commands:",
		"add", "dynamic", "activate", "deactivate", "seal", "unseal")
	cmdutil.GroupCommands(accounts, "special", `Special Cases (usually, use "fairlead adopt"):`,
		"allow-replacement", "release")
	return accounts
}

func showCommand(o *cmdutil.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "show ACCOUNT",
		Short: "Show an account's health, problems, and suggested fixes",
		Example: `  fairlead account show prod-eu

  # Include the account's settings
  fairlead account show prod-eu -o wide`,
		Args: cmdutil.RangeArgs(1, 1),
		RunE: func(c *cobra.Command, args []string) error {
			response, err := cmdutil.Call(o, c, cmdutil.AdminClient.GetAccount,
				&adminv1.GetAccountRequest{Name: args[0]})
			if err != nil {
				return o.ExplainErrorIfGroup(c.Context(), args[0], err)
			}
			return o.Print(c.OutOrStdout(), response,
				func(w io.Writer) { printAccount(o, w, response, time.Now()) })
		},
	}
}

func printAccount(o *cmdutil.Options, w io.Writer, r *adminv1.GetAccountResponse, now time.Time) {
	a := r.GetAccount()
	output.PrintRow(w, "ACCOUNT", a.GetName())
	output.PrintRow(w, "HEALTH", accounthealth.ForAccount(a).String())
	if reason := unhealthyReason(a); reason != "" {
		output.PrintRow(w, "REASON", reason)
	}
	if a.GetSince() != nil {
		output.PrintRow(w, "SINCE", output.FormatAgo(a.GetSince(), now))
	}
	output.PrintRow(w, "CONNECTION", accounthealth.ConnectionStatus(a))
	if a.GetConnectedSince() != nil {
		output.PrintRow(w, "CONNECTED", output.FormatAgo(a.GetConnectedSince(), now))
	}
	output.PrintRow(w, "LABELS", labels.Set(a.GetLabels()).String())
	output.PrintRow(w, "AGENT", a.GetAgent())
	output.PrintRow(w, "BRIDGES", output.TruncateList(a.GetBridges()))
	output.PrintRow(w, "KUBERNETES", a.GetServerVersion())
	output.PrintRow(w, "NAMESPACES", accounthealth.FormatNamespaceCount(a))
	if fields := a.GetCacheFields(); fields != "" {
		output.PrintRow(w, "CACHE FIELDS", fields)
	}
	switch live, pending := a.GetKindsLive(), a.GetKindsPending(); {
	case a.GetPolling():
		output.PrintRow(w, "CACHE MODE", "polling")
	case len(live)+len(pending) == 0:
		text := "unknown"
		if code := reasoncode.Code(a.GetProblemCode()); a.GetState() == "connected" &&
			(code == "" || code.IsListFailure()) {
			text += "; retry, or run this command against the bridge that caches the account"
		}
		output.PrintRow(w, "KINDS PENDING", text)
	default:
		output.PrintRow(w, "KINDS LIVE", strings.Join(live, ", "))
		output.PrintRow(w, "KINDS PENDING", strings.Join(pending, ", "))
	}
	if failing := accounthealth.FailingKinds(a); len(failing) > 0 {
		output.PrintRow(w, "KINDS FAILING", strings.Join(failing, ", "))
	}
	if len(r.GetFindings()) == 0 {
		output.PrintRow(w, "PROBLEMS", "none")
	}
	if o.IsWide() {
		output.PrintRow(w, "EPOCH", fmt.Sprint(a.GetEpoch()))
		printSettings(w, r.GetDeclaration())
	}
	for _, f := range r.GetFindings() {
		fmt.Fprintln(w)
		output.PrintFinding(w, f, now)
	}
}
