// Package uninstallcmd implements "fairlead uninstall", which returns accounts to Clouddriver and reports the data
// that remains.
package uninstallcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"slices"
	"strings"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/admin/accounthealth"
	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/bridge/internal/install/uninstall"
	"github.com/fairlead/fairlead/internal/english"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// ExitDataRemains is the exit code of "fairlead uninstall --check" if Fairlead data remains. If the check itself fails,
// the exit code is 1.
const ExitDataRemains cmdutil.SilentExitError = 2

// pollingNotice says what an uninstall leaves in Clouddriver's cache in polling mode.
const pollingNotice = `Clouddriver's cache was not checked or changed, because the bridges use polling mode.
It keeps the polled resources, as it does for any removed account. In Redis, these are the keys that
contain "kubernetes.v2:" and the account's name.
`

// NewCommand returns the "uninstall" command.
func NewCommand(o *cmdutil.Options) *cobra.Command {
	var accounts, tables, check, yes bool
	var file, halyardDir string
	c := &cobra.Command{
		Use:   "uninstall --accounts | --halyard DIR | --tables | --check [ACCOUNT...]",
		Short: "Remove Fairlead from Clouddriver's database",
		Long: `Remove Fairlead from Clouddriver's database in three steps:

  1. While the bridges are running, use --accounts to move every account back to the built-in
     Kubernetes provider and delete Fairlead's cached data.
  2. Remove the plugin and the bridges from the Clouddriver pods. With Halyard, use --halyard to
     revert its files, and run "hal deploy apply".
  3. Use --tables to drop Fairlead's tables and delete the cached data of any remaining accounts.

--check lists what remains and changes nothing. It exits with code 0 if nothing remains, 2 if
something remains, and 1 if the check fails. For each ACCOUNT argument, it also lists the resource
types in Clouddriver's cache.

--accounts requires a running bridge. --tables and --check connect directly to the database. For
those, pass --config, or set both FAIRLEAD_DATABASE_DSN and FAIRLEAD_DATABASE_PASSWORD_FILE.

In polling mode, Clouddriver writes its own cache, so no step reads or deletes cached data. For
--tables and --check, set FAIRLEAD_CACHE_MODE=polling unless the configuration has the mode.`,
		Example: `  # Move all accounts back while the bridges are running
  fairlead uninstall --accounts --yes

  # Remove the plugin and the bridge from Halyard's files
  fairlead uninstall --halyard ~/.hal --yes

  # Drop Fairlead's tables after the bridges have stopped
  fairlead uninstall --tables --yes --config fairlead-bridge.yml

  # Check that nothing remains
  fairlead uninstall --check --config fairlead-bridge.yml`,
		RunE: func(c *cobra.Command, args []string) error {
			if !check && len(args) > 0 {
				return cmdutil.UsageErrorf("unexpected argument %q: only --check accepts account names; the other steps apply to all accounts", args[0])
			}
			if !check && !yes {
				return cmdutil.UsageErrorf("uninstall requires confirmation, so nothing was changed; pass --yes to confirm")
			}
			if c.Flags().Changed("halyard") {
				return removeFromHalyard(c.OutOrStdout(), halyardDir)
			}
			if accounts {
				cmdutil.WarnAboutFreezes(o, c, []string{"*"})
				return returnAllAccounts(c.Context(), o, c.OutOrStdout())
			}
			database, err := uninstall.Open(file, o.Env.Lookup, slog.New(slog.DiscardHandler))
			if err != nil {
				return err
			}
			err = database.CheckConnection(c.Context())
			if err == nil && tables {
				err = database.RemoveFairleadData(c.Context(), func(step string) {
					fmt.Fprintln(c.OutOrStdout(), step)
				})
			}
			if err == nil {
				err = printRemainingData(c, database, args)
			}
			return errors.Join(err, database.Close())
		},
	}
	flags := c.Flags()
	flags.BoolVar(&accounts, "accounts", false,
		"move all accounts back to the built-in Kubernetes provider (requires a running bridge)")
	flags.StringVar(&halyardDir, "halyard", "", "remove Fairlead from the files in this Halyard directory, after a backup")
	flags.BoolVar(&tables, "tables", false, "drop Fairlead's tables (all bridges must be stopped)")
	flags.BoolVar(&check, "check", false, "list what remains in the database")
	flags.BoolVar(&yes, "yes", false, "confirm --accounts, --halyard, or --tables")
	flags.StringVar(&file, "config", o.Env.Get("FAIRLEAD_CONFIG"),
		"bridge configuration file (env FAIRLEAD_CONFIG); if unset, only environment variables are used")
	c.MarkFlagsMutuallyExclusive("accounts", "tables", "check", "halyard")
	c.MarkFlagsOneRequired("accounts", "tables", "check", "halyard")
	return c
}

// returnAllAccounts returns every account to the built-in provider.
func returnAllAccounts(ctx context.Context, o *cmdutil.Options, out io.Writer) error {
	client, err := o.Client()
	if err != nil {
		return err
	}
	status, err := client.GetStatus(ctx, &adminv1.GetStatusRequest{})
	if err != nil {
		return err
	}
	isPolling := status.GetCacheMode() == config.CacheModePolling
	list, err := client.ListAccounts(ctx, &adminv1.ListAccountsRequest{})
	if err != nil {
		return err
	}
	var active, inactive []string
	for _, a := range list.GetAccounts() {
		switch accounthealth.StateOf(a) {
		case accounthealth.StateConnected, accounthealth.StateStale, accounthealth.StatePaused,
			accounthealth.StateReturning:
			active = append(active, a.GetName()) // Clouddriver has cached data only for these accounts.
		case accounthealth.StateRejected, accounthealth.StateReturned: // Fairlead holds nothing of the account.
		default:
			inactive = append(inactive, a.GetName())
		}
	}
	failed := returnAccounts(ctx, client, active, isPolling, out)
	returned := len(active) - len(failed)
	// Restore the kubeconfigs of inactive accounts in Clouddriver's account storage, where "account seal" may have
	// replaced them with a reference to Fairlead's copy. Accounts that have no such reference do not count as failures.
	for batch := range slices.Chunk(inactive, 1000) {
		response, err := client.ChangeDynamicAccounts(ctx,
			&adminv1.ChangeDynamicAccountsRequest{Names: batch, Change: "unseal"})
		switch {
		case err == nil:
			for _, r := range response.GetResults() {
				if r.GetCode() == "failed" {
					failed = append(failed, errors.New(r.GetReason()))
				}
			}
		// Ignore FailedPrecondition, which means that accounts.dynamic.disabled is set. "uninstall --tables" reports
		// any account that still references Fairlead's copy of its kubeconfig.
		case connect.CodeOf(err) != connect.CodeFailedPrecondition:
			failed = append(failed, err)
		}
	}
	if len(failed) > 0 {
		fmt.Fprintf(out, "Moved back or removed %s; %d failed. Fix their errors, and run the same command again.\n",
			english.Pluralize(returned, "account"), len(failed))
		return errors.Join(failed...)
	}
	next := "fairlead uninstall --tables --yes"
	if isPolling {
		next = "FAIRLEAD_CACHE_MODE=polling " + next
		fmt.Fprint(out, pollingNotice)
	}
	fmt.Fprintf(out, "Moved back or removed %s.\n"+
		"Next, remove the plugin and the bridges from the Clouddriver pods, then run:\n  %s\n",
		english.Pluralize(returned, "account"), next)
	return nil
}

// printRemainingData prints the Fairlead data in the database, and returns ExitDataRemains if there is any.
func printRemainingData(c *cobra.Command, database *uninstall.Database, accounts []string) error {
	remaining, err := database.FindLeftovers(c.Context(), accounts...)
	if err != nil {
		return fmt.Errorf("database %s: %w", database.Address(), err)
	}
	var out strings.Builder
	defer func() { fmt.Fprint(c.OutOrStdout(), output.Sanitize(out.String())) }()
	if database.IsPolling() {
		out.WriteString(pollingNotice)
	}
	if remaining.IsEmpty() {
		fmt.Fprintf(&out, "No Fairlead data remains in %s.\n", database.Address())
		return nil
	}
	fmt.Fprintf(&out, "Remaining in %s:\n", database.Address())
	for _, b := range remaining.RunningBridges {
		fmt.Fprintf(&out, "  bridge %s is still running\n", b)
	}
	for _, a := range slices.Sorted(maps.Keys(remaining.CachedTypesByAccount)) {
		cached := "nothing in Clouddriver's cache"
		if types := remaining.CachedTypesByAccount[a]; len(types) > 0 {
			cached = "in Clouddriver's cache: " + strings.Join(types, ", ")
		} else if database.IsPolling() {
			cached = "still registered"
		}
		fmt.Fprintf(&out, "  account %s, %s\n", a, cached)
	}
	for _, a := range remaining.AccountsWithKubeconfigRefs {
		fmt.Fprintf(&out, "  account %s references a kubeconfig stored in Fairlead's tables\n", a)
	}
	for _, t := range remaining.Tables {
		fmt.Fprintf(&out, "  table %s\n", t)
	}
	return ExitDataRemains
}
