package main

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/fairlead/fairlead/bridge/internal/accounts/accounthealth"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func accountsCommand(o *options) *cobra.Command {
	accounts := &cobra.Command{
		Use:     "account",
		Aliases: []string{"accounts"},
		Short:   "List, add, and remove accounts",
		Long: `List, add, and remove accounts.

An account represents a Kubernetes cluster in Spinnaker. You can declare an account in an agent
configuration or add it as a dynamic account. The bridge stores dynamic accounts and assigns them to
agents.`,
	}
	accounts.AddCommand(dynamicCommands(o)...)
	accounts.AddCommand(listAccountsCommand(o), showCommand(o), removeAccountCommand(o), evictCommand(o),
		pauseCommand(o), releaseCommand(o), resumeCommand(o), resyncCommand(o))
	return accounts
}

func showCommand(o *options) *cobra.Command {
	return &cobra.Command{
		Use:   "show ACCOUNT",
		Short: "Show an account's health, problems, and suggested fixes",
		Example: `  fairlead account show prod-eu

  # Include the account's settings
  fairlead account show prod-eu -o wide`,
		Args: arguments(1, 1),
		RunE: func(c *cobra.Command, args []string) error {
			answer, err := ask(o, c, api.GetAccount, &adminv1.GetAccountRequest{Name: args[0]})
			if err != nil {
				return o.explainGroup(c.Context(), args[0], err)
			}
			return o.print(c.OutOrStdout(), answer,
				func(w io.Writer) { o.printAccount(w, answer, time.Now()) })
		},
	}
}

func (o *options) printAccount(w io.Writer, r *adminv1.GetAccountResponse, now time.Time) {
	a := r.GetAccount()
	row(w, "ACCOUNT", a.GetName())
	row(w, "HEALTH", accounthealth.Of(a).String())
	if reason := accountReason(a); reason != "" {
		row(w, "REASON", reason)
	}
	if a.GetSince() != nil {
		row(w, "SINCE", ago(a.GetSince(), now))
	}
	row(w, "CONNECTION", accounthealth.Connection(a))
	if a.GetConnectedSince() != nil {
		row(w, "CONNECTED", ago(a.GetConnectedSince(), now))
	}
	row(w, "LABELS", labels.Set(a.GetLabels()).String())
	row(w, "AGENT", a.GetAgent())
	row(w, "BRIDGES", some(a.GetBridges()))
	row(w, "KUBERNETES", a.GetServerVersion())
	row(w, "NAMESPACES", fmt.Sprint(a.GetNamespaces()))
	if live, pending := a.GetKindsLive(), a.GetKindsPending(); len(live)+len(pending) == 0 &&
		a.GetState() == "connected" {
		row(w, "KINDS PENDING", "unknown; run this command against the bridge that caches the account")
	} else {
		row(w, "KINDS LIVE", strings.Join(live, ", "))
		row(w, "KINDS PENDING", strings.Join(pending, ", "))
	}
	row(w, "EPOCH", fmt.Sprint(a.GetEpoch()))
	if len(r.GetFindings()) == 0 {
		row(w, "PROBLEMS", "none")
	}
	if o.wide() {
		var declared map[string]any
		if json.Unmarshal([]byte(r.GetDeclaration()), &declared) == nil {
			compact, _ := json.Marshal(declared) // what was read can be written
			row(w, "SETTINGS", string(compact))
		}
	}
	for _, f := range r.GetFindings() {
		fmt.Fprintln(w)
		printFinding(w, f, now)
	}
}

// printFinding writes a finding as three lines: how bad, what, and what to do.
func printFinding(w io.Writer, f *adminv1.Finding, now time.Time) {
	since := ""
	if f.GetSince() != nil {
		since = " (since " + ago(f.GetSince(), now) + ")"
	}
	level := f.GetLevel()
	if level == "fault" {
		level = "error"
	}
	row(w, level, f.GetCheck()+since)
	row(w, "why", f.GetText())
	if f.GetFix() != "" {
		row(w, "fix", f.GetFix())
	}
}
