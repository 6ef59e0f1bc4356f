package accountcmd

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	"github.com/fairlead/fairlead/internal/english"
	"github.com/fairlead/fairlead/internal/glob"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// removeFlags are the flags of "account remove".
type removeFlags struct {
	skipConfirmation, dryRun, includeDynamic bool
	waitTimeout                              time.Duration
}

func removeAccountCommand(o *cmdutil.Options) *cobra.Command {
	var f removeFlags
	remove := &cobra.Command{
		Use:   "remove ACCOUNT...",
		Short: "Remove accounts from Spinnaker",
		Long: `Remove accounts from Spinnaker and delete their cached resources. Nothing in the clusters changes.

For a dynamic account, this also deletes the stored definition and kubeconfig. If an account is
declared in an agent configuration, delete it from that configuration first. Otherwise, the agent
adds the account again. If Clouddriver has a built-in account with the name, pipelines use that
account again, and the command waits until Clouddriver has confirmed that.

The output lists the affected groups and tokens, and whether a built-in account takes the name.

ACCOUNT is a name or a pattern, in which * matches any characters. For safety, patterns skip
connected accounts and dynamic accounts by default. With --include-dynamic, patterns also match
dynamic accounts, whether connected or disconnected.

To move an account back to the built-in provider, use "fairlead adopt --rollback" instead.`,
		Example: `  fairlead account remove prod-eu --yes
  fairlead account remove 'team-a-*' --include-dynamic --dry-run`,
		Args: cmdutil.RangeArgs(1, cmdutil.MaxArgs),
		RunE: func(c *cobra.Command, args []string) error { return removeAccounts(o, c, args, f) },
	}
	flags := remove.Flags()
	flags.BoolVar(&f.skipConfirmation, "yes", false, "confirm the removal")
	flags.BoolVar(&f.dryRun, "dry-run", false, "show what would be removed without changing anything")
	flags.BoolVar(&f.includeDynamic, "include-dynamic", false,
		"let patterns also match dynamic accounts, including connected ones")
	flags.DurationVar(&f.waitTimeout, "wait", maxWaitTimeout, "how long to wait until dynamic accounts are removed")
	return remove
}

func removeAccounts(o *cmdutil.Options, c *cobra.Command, args []string, f removeFlags) error {
	if !f.skipConfirmation && !f.dryRun {
		printImpactsBeforeConfirmation(o, c, args, f)
		return cmdutil.UsageErrorf("removing %s deletes cached resources and, for a dynamic account, the stored kubeconfig; "+
			"add --yes to confirm or --dry-run to preview", strings.Join(args, ", "))
	}
	if err := validateWaitTimeout(f.waitTimeout); err != nil {
		return err
	}
	declared, dynamic, err := resolveAccountsToRemove(o, c, args, f)
	if err != nil {
		return err
	}
	warnAboutConnectedAgents(o, c, args, dynamic)
	cmdutil.WarnAboutFreezes(o, c, slices.Concat(declared, dynamic))
	impacts, err := loadImpacts(o, c, slices.Concat(declared, dynamic))
	if err != nil {
		return err
	}
	for _, name := range declared {
		if f.dryRun {
			err = previewDeclaredAccountRemoval(o, c, name, selectImpacts(impacts, name))
		} else {
			err = removeDeclaredAccount(o, c, name, selectImpacts(impacts, name))
		}
		if err != nil {
			return o.ExplainErrorIfGroup(c.Context(), name, err)
		}
	}
	if len(dynamic) == 0 {
		return nil
	}
	response, err := cmdutil.Call(o, c, cmdutil.AdminClient.ChangeDynamicAccounts,
		&adminv1.ChangeDynamicAccountsRequest{
			Change: "delete", Names: dynamic, DryRun: f.dryRun, WaitMs: toMilliseconds(f.waitTimeout),
		})
	if err != nil {
		return err
	}
	action := "Removing"
	if f.dryRun {
		action = "Would remove"
	}
	fmt.Fprintf(o.StatusWriter(c), "%s %s, including stored definitions and kubeconfigs:\n", action,
		english.Pluralize(len(dynamic), "dynamic account"))
	return printChangeResults(o, c, response.GetResults(), f.waitTimeout, f.dryRun,
		selectImpacts(impacts, dynamic...)...)
}

// resolveAccountsToRemove expands the patterns in args to account names. It returns two lists: the accounts that agents
// declare, and the dynamic accounts.
func resolveAccountsToRemove(o *cmdutil.Options, c *cobra.Command, args []string, f removeFlags) (declared,
	dynamic []string, _ error) {
	stored, err := cmdutil.Call(o, c, cmdutil.AdminClient.ListDynamicAccounts,
		&adminv1.ListDynamicAccountsRequest{Names: args})
	if err != nil {
		return nil, nil, err
	}
	isDynamic := map[string]bool{}
	var skipped []string
	for _, a := range stored.GetAccounts() {
		isDynamic[a.GetName()] = true
		if f.includeDynamic || slices.Contains(args, a.GetName()) {
			dynamic = append(dynamic, a.GetName())
		} else {
			skipped = append(skipped, a.GetName())
		}
	}
	if len(skipped) > 0 {
		cmdutil.Warnf(c, "skipped %s (%s); add --include-dynamic to remove dynamic accounts by pattern",
			english.Pluralize(len(skipped), "dynamic account"), output.TruncateList(skipped))
	}
	names := slices.DeleteFunc(slices.Clone(args), isPattern)
	if len(names) < len(args) {
		all, err := cmdutil.Call(o, c, cmdutil.AdminClient.ListAccounts, &adminv1.ListAccountsRequest{})
		if err != nil {
			return nil, nil, err
		}
		for _, a := range all.GetAccounts() {
			if hasAnyState(a, []string{"stale"}) && glob.MatchAny(args, a.GetName()) {
				names = append(names, a.GetName())
			}
		}
	}
	for _, name := range names {
		if !isDynamic[name] && !slices.Contains(declared, name) {
			declared = append(declared, name)
		}
	}
	if len(declared)+len(dynamic) == 0 {
		return nil, nil, cmdutil.NewError(cmdutil.ExitNotFound, "no disconnected account matches "+strings.Join(args,
			", "))
	}
	return declared, dynamic, nil
}

// removeDeclaredAccount removes an account that an agent declares, as opposed to a dynamic account.
func removeDeclaredAccount(o *cmdutil.Options, c *cobra.Command, name string,
	impacts []*adminv1.RemovalImpact) error {
	response, err := cmdutil.Call(o, c, cmdutil.AdminClient.RemoveAccount, &adminv1.RemoveAccountRequest{Name: name})
	if err != nil {
		return err
	}
	return printWithImpacts(o, c, response, impacts, func(w io.Writer) {
		fmt.Fprintf(w, "Removed account %s%s.\n", name, describeDeletedRows(o, c, response))
		if cmdutil.IsBuiltInReturn(response.GetBuiltInReturn()) {
			cmdutil.PrintBuiltInReturn(w, name, response)
		} else {
			fmt.Fprintln(w, "An agent that still declares the account will add it again.")
		}
		printImpacts(w, impacts)
	})
}

func previewDeclaredAccountRemoval(o *cmdutil.Options, c *cobra.Command, name string,
	impacts []*adminv1.RemovalImpact) error {
	if _, err := cmdutil.Call(o, c, cmdutil.AdminClient.GetAccount,
		&adminv1.GetAccountRequest{Name: name}); err != nil {
		return err
	}
	for _, impact := range impacts {
		if rejection := impact.GetRejection(); rejection != "" {
			return cmdutil.NewError(cmdutil.ExitFailed, rejection)
		}
	}

	document, err := structpb.NewStruct(map[string]any{"name": name, "dryRun": true})
	if err != nil {
		return err
	}
	return printWithImpacts(o, c, document, impacts, func(w io.Writer) {
		fmt.Fprintf(w, "Would remove account %s.\n", name)
		printImpacts(w, impacts)
	})
}
