package accountcmd

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	"github.com/fairlead/fairlead/internal/english"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// dynamicCommands returns the subcommands that manage dynamic accounts.
func dynamicCommands(o *cmdutil.Options) []*cobra.Command {
	return []*cobra.Command{
		addAccountCommand(o), dynamicListCommand(o),
		dynamicChangeCommand(o, "activate", &cobra.Command{
			Short: "Assign inactive dynamic accounts to agents",
			Long: `Assign dynamic accounts to agents, which makes the accounts available in Spinnaker.

ACCOUNT is a name or a pattern, in which * matches any characters.`,
			Example: `  fairlead account activate prod-eu
  fairlead account activate 'shop-*' --zone eu`,
		}),
		dynamicChangeCommand(o, "deactivate", &cobra.Command{
			Short: "Take dynamic accounts out of service but keep their definitions",
			Long: `Unassign dynamic accounts from their agents and remove them from Clouddriver.

Unlike "fairlead account remove", this command keeps each account's definition and kubeconfig. To
restore an account, run "fairlead account activate".

To move an account back to the built-in provider, use "fairlead adopt --rollback" instead.

ACCOUNT is a name or a pattern, in which * matches any characters.`,
			Example: `  fairlead account deactivate prod-eu
  fairlead account deactivate 'shop-*' --dry-run`,
		}),
		dynamicChangeCommand(o, "seal", &cobra.Command{
			Short: "Replace a kubeconfig in Clouddriver's storage with a reference",
			Long: `Replace the kubeconfig in Clouddriver's account storage with a reference to the encrypted copy
that the bridge stores. Run "fairlead account unseal" to restore the kubeconfig.

ACCOUNT is a name or a pattern, in which * matches any characters.`,
			Example: `  fairlead account seal prod-eu
  fairlead account seal 'prod-*' --history`,
		}),
		dynamicChangeCommand(o, "unseal", &cobra.Command{
			Short: "Restore a kubeconfig in Clouddriver's storage",
			Long: `Restore the kubeconfig in Clouddriver's account storage. This undoes "fairlead account seal".

ACCOUNT is a name or a pattern, in which * matches any characters.`,
			Example: `  fairlead account unseal prod-eu`,
		}),
	}
}

// addFlags are the flags of "account add".
type addFlags struct {
	kubeconfigFile, definitionsFile, zone string
	labels                                map[string]string
	namespaces, readRoles, writeRoles     []string
	skipActivation, dryRun                bool
	waitTimeout                           time.Duration
}

func addAccountCommand(o *cmdutil.Options) *cobra.Command {
	var f addFlags
	add := &cobra.Command{
		Use:   "add ACCOUNT --kubeconfig FILE | add --file FILE",
		Short: "Add or update dynamic accounts",
		Long: `Add a dynamic account. The bridge encrypts and stores the account, and then assigns it to an agent
that is authorized to serve it. If you specify --zone, the bridge chooses an agent in that zone.
Otherwise, the bridge chooses an agent in any zone that can reach the account's API server.

To add a cluster that runs its own agent, use "fairlead agent join" instead.

If the account already exists, its kubeconfig is replaced. Other account settings change only if you
specify the corresponding flag.

With --file, the command reads one definition or a list of definitions from JSON or YAML. Use the
account format of Clouddriver or the Armory Scale Agent API. Put the kubeconfig in the
kubeconfigContents field.`,
		Example: `  fairlead account add prod-eu --kubeconfig prod-eu.yaml --zone eu --labels env=prod
  fairlead account add prod-eu --kubeconfig prod-eu.yaml --read dev,ops --write ops
  fairlead account add --file accounts.yaml --dry-run`,
		Args: cmdutil.RangeArgs(0, 1),
		RunE: func(c *cobra.Command, args []string) error {
			if err := f.validate(args); err != nil {
				return err
			}
			client, err := o.Client()
			if err != nil {
				return err
			}
			definitions, err := f.buildDefinitions(c.Context(), client, args)
			if err != nil {
				return err
			}
			response, err := client.PutDynamicAccounts(c.Context(), &adminv1.PutDynamicAccountsRequest{
				Definitions: definitions,
				Activate:    !f.skipActivation,
				DryRun:      f.dryRun,
				WaitMs:      toMilliseconds(f.waitTimeout),
			})
			if err != nil {
				return err
			}
			return printChangeResults(o, c, response.GetResults(), f.waitTimeout, f.dryRun)
		},
	}
	flags := add.Flags()
	flags.StringVar(&f.kubeconfigFile, "kubeconfig", "",
		"kubeconfig file for the account; any referenced certificate and token files are embedded")
	flags.StringVarP(&f.definitionsFile, "file", "f", "", "JSON or YAML file with account definitions, or - for standard input")
	flags.StringVar(&f.zone, "zone", "", "assign the account only to agents in this zone")
	flags.StringSliceVar(&f.namespaces, "namespaces", nil, "restrict the account to these namespaces")
	flags.StringSliceVar(&f.readRoles, "read", nil, "allow only these roles to view the account (permissions.READ)")
	flags.StringSliceVar(&f.writeRoles, "write", nil, "allow only these roles to deploy to the account (permissions.WRITE)")
	flags.StringToStringVar(&f.labels, "labels", nil, "labels for the account, such as env=prod,region=eu")
	flags.BoolVar(&f.skipActivation, "inactive", false, "store the account without assigning it to an agent")
	flags.BoolVar(&f.dryRun, "dry-run", false, "show what would happen without changing anything")
	flags.DurationVar(&f.waitTimeout, "wait", 30*time.Second, "how long to wait for an agent to serve the account")
	return add
}

func (f *addFlags) validate(args []string) error {
	switch {
	case f.definitionsFile != "" && (len(args) > 0 || f.kubeconfigFile != ""):
		return cmdutil.UsageErrorf("--file cannot be combined with ACCOUNT or --kubeconfig")
	case f.definitionsFile == "" && (len(args) == 0 || f.kubeconfigFile == ""):
		return cmdutil.UsageErrorf("specify either ACCOUNT and --kubeconfig, or --file")
	}
	return validateWaitTimeout(f.waitTimeout)
}

func (f *addFlags) buildDefinitions(ctx context.Context, client cmdutil.AdminClient,
	args []string) ([]string, error) {
	if f.definitionsFile != "" {
		return readDefinitions(f.definitionsFile)
	}
	// PutDynamicAccounts replaces the whole stored definition. Start from the stored definition, so that the settings
	// without a flag keep their values.
	definition := map[string]any{}
	existing, err := client.ListDynamicAccounts(ctx, &adminv1.ListDynamicAccountsRequest{Names: args})
	if err != nil {
		return nil, err
	}
	for _, a := range existing.GetAccounts() {
		if err := json.Unmarshal([]byte(a.GetDefinition()), &definition); err != nil {
			return nil, fmt.Errorf("account %q: cannot parse the current definition: %w", args[0], err)
		}
	}
	context, _ := definition["context"].(string)
	content, err := inlineKubeconfig(f.kubeconfigFile, context)
	if err != nil {
		return nil, fmt.Errorf("--kubeconfig: %w", err)
	}
	definition["name"], definition["kubeconfigContents"] = args[0], content
	if f.zone != "" {
		definition["zoneId"] = f.zone
	}
	if len(f.labels) > 0 {
		definition["labels"] = f.labels
	}
	if len(f.namespaces) > 0 {
		definition["namespaces"] = f.namespaces
	}
	for permission, roles := range map[string][]string{"READ": f.readRoles, "WRITE": f.writeRoles} {
		if len(roles) > 0 {
			permissions, ok := definition["permissions"].(map[string]any)
			if !ok {
				permissions = map[string]any{}
				definition["permissions"] = permissions
			}
			permissions[permission] = roles
		}
	}
	text, err := json.Marshal(definition)
	return []string{string(text)}, err
}

// maxWaitTimeout is the largest value of --wait that a bridge accepts.
const maxWaitTimeout = 2 * time.Minute

func validateWaitTimeout(d time.Duration) error {
	if d < 0 || d > maxWaitTimeout {
		return cmdutil.UsageErrorf("--wait must be between 0 and %s, got %s", maxWaitTimeout, d)
	}
	return nil
}

func toMilliseconds(d time.Duration) uint32 { return uint32(d.Milliseconds()) }

func dynamicListCommand(o *cmdutil.Options) *cobra.Command {
	var request adminv1.ListDynamicAccountsRequest
	list := &cobra.Command{
		Use:   "dynamic [PATTERN...]",
		Short: "List dynamic accounts and their assignment to agents",
		Long: `List dynamic accounts and their assignment to agents. Dynamic accounts are stored by the bridge
instead of being declared in an agent configuration.`,
		Example: `  fairlead account dynamic
  fairlead account dynamic 'shop-*' --state FAILED`,
		RunE: func(c *cobra.Command, args []string) error {
			request.Names = args
			response, err := cmdutil.Call(o, c, cmdutil.AdminClient.ListDynamicAccounts, &request)
			if err != nil {
				return err
			}
			names := output.Names(response.GetAccounts(), (*adminv1.DynamicAccount).GetName)
			return o.PrintList(c.OutOrStdout(), response, names, func(w io.Writer) {
				printDynamicAccounts(w, response.GetAccounts(), time.Now())
				printScanResults(w, response.GetFound(), response.GetAccounts(), time.Now())
			})
		},
	}
	list.Flags().StringVar(&request.State, "state", "", "list only accounts in this state, such as FAILED")
	list.Flags().StringVar(&request.Zone, "zone", "", "list only accounts in this zone")
	list.Flags().StringToStringVar(&request.Labels, "labels", nil, "list only accounts with these labels, such as env=prod")
	return cmdutil.WithNameOutput(list)
}

func printDynamicAccounts(w io.Writer, accounts []*adminv1.DynamicAccount, now time.Time) {
	if len(accounts) == 0 {
		fmt.Fprintln(w, `No dynamic accounts found. Run "fairlead account add" to add one.`)
		return
	}
	output.PrintRow(w, "ACCOUNT", "STATE", "AGE", "ASSIGNMENT", "AGENT", "SOURCE", "REASON")
	for _, a := range accounts {
		output.PrintRow(w, a.GetName(), a.GetState(), strings.TrimSuffix(output.FormatAgo(a.GetSince(), now), " ago"),
			a.GetPlace(), a.GetAgent(), a.GetSource(), a.GetReason())
	}
}

// printScanResults prints what the bridges found when they scanned Clouddriver for accounts to adopt.
func printScanResults(w io.Writer, scans []*adminv1.FoundAccounts, accounts []*adminv1.DynamicAccount, now time.Time) {
	for _, f := range scans {
		if f.GetProblem() != "" {
			fmt.Fprintf(w, "\nThe scan of Clouddriver's %s accounts failed (%s, bridge %s): %s\n",
				f.GetSource(), output.FormatAgo(f.GetAt(), now), f.GetBridge(), f.GetProblem())
			continue
		}
		fmt.Fprintf(w, "\nScan of Clouddriver's %s accounts: %d found, %d matching, %d waiting for the next scan (%s, bridge %s).\n",
			f.GetSource(), f.GetSeen(), f.GetMatching(), f.GetWaiting(), output.FormatAgo(f.GetAt(), now),
			f.GetBridge())
		for _, name := range slices.Sorted(maps.Keys(f.GetRefused())) {
			label := "not imported"
			if slices.ContainsFunc(accounts, func(a *adminv1.DynamicAccount) bool { return a.GetName() == name }) {
				label = "update rejected"
			}
			output.PrintRow(w, label, name, f.GetRefused()[name])
		}
	}
}

// dynamicChangeCommand returns the command that applies a change, such as "activate", to dynamic accounts. The caller
// sets the help text in c, and dynamicChangeCommand adds the usage line, flags and handler.
func dynamicChangeCommand(o *cmdutil.Options, change string, c *cobra.Command) *cobra.Command {
	request := adminv1.ChangeDynamicAccountsRequest{Change: change}
	var wait time.Duration
	c.Use, c.Args = change+" ACCOUNT...", cmdutil.RangeArgs(1, cmdutil.MaxArgs)
	c.RunE = func(c *cobra.Command, args []string) error {
		if err := validateWaitTimeout(wait); err != nil {
			return err
		}
		if change == "deactivate" {
			cmdutil.WarnAboutFreezes(o, c, args)
		}
		request.Names, request.WaitMs = args, toMilliseconds(wait)
		response, err := cmdutil.Call(o, c, cmdutil.AdminClient.ChangeDynamicAccounts, &request)
		if err != nil {
			return err
		}
		return printChangeResults(o, c, response.GetResults(), wait, request.DryRun)
	}
	if change != "seal" && change != "unseal" { // These two changes are synchronous, so they need no --wait.
		c.Flags().BoolVar(&request.DryRun, "dry-run", false, "show what would happen without changing anything")
		defaultWait := maxWaitTimeout // A return to the built-in provider waits for Clouddriver's running tasks.
		if change == "activate" {
			defaultWait = 30 * time.Second
		}
		c.Flags().DurationVar(&wait, "wait", defaultWait, "how long to wait for the change to complete")
	}
	if change == "seal" {
		c.Flags().BoolVar(&request.History, "history", false,
			"also replace the kubeconfig in Clouddriver's earlier revisions of the account; this cannot be undone")
	}
	if change == "activate" {
		c.Flags().StringVar(&request.Zone, "zone", "", "change the accounts' zone, so that they are assigned only to agents in this zone")
	}
	return c
}

// pendingStates are the states in which a requested change has not taken effect yet.
var pendingStates = []string{"ORPHANED", "TO_MIGRATE", "ACTIVATING", "TO_DEACTIVATE", "DEACTIVATING", "DELETING"}

// printChangeResults prints the result for each account, and returns an error if a change failed. If the command waited
// for the changes, a change that is still pending also counts as failed.
func printChangeResults(o *cmdutil.Options, c *cobra.Command, list []*adminv1.DynamicResult, wait time.Duration,
	dryRun bool, impacts ...*adminv1.RemovalImpact) error {
	waited, failed := wait > 0 && !dryRun, 0
	err := printWithImpacts(o, c, &adminv1.PutDynamicAccountsResponse{Results: list}, impacts, func(w io.Writer) {
		output.PrintRow(w, "ACCOUNT", "RESULT", "STATE", "ASSIGNMENT", "REASON")
		for _, r := range list {
			state, reason := r.GetAccount().GetState(), r.GetReason()
			if r.GetAccount() == nil && r.GetReason() == "" {
				state = "deleted"
			}
			reason = cmp.Or(reason, r.GetAccount().GetReason())
			output.PrintRow(w, r.GetName(), r.GetCode(), state, r.GetAccount().GetPlace(), reason)
		}
		for _, r := range list {
			if cmdutil.IsBuiltInReturn(r.GetBuiltInReturn()) {
				cmdutil.PrintBuiltInReturn(w, r.GetName(), r)
			}
		}
		printImpacts(w, impacts)
		if dryRun {
			fmt.Fprintln(w, "\nDry run: nothing was changed.")
		}
	})
	unknown := 0
	for _, r := range list {
		state := r.GetAccount().GetState()
		// An ACTIVE account with a non-empty reason still uses its previous definition, because the update did not take
		// effect. Count such an account as failed.
		if r.GetReason() != "" || state == "FAILED" || state == "DELETE_FAILED" || waited &&
			slices.Contains(pendingStates, state) || state == "ACTIVE" && r.GetAccount().GetReason() != "" {
			failed++
		}
		if r.GetCode() == "unknown" {
			unknown++
		}
	}
	if err == nil && unknown > 0 && unknown == len(list) {
		return cmdutil.NewError(cmdutil.ExitNotFound, "no such dynamic account")
	}
	if err == nil && failed > 0 {
		err = fmt.Errorf("%d of %s did not reach the requested state", failed, english.Pluralize(len(list), "account"))
	}
	return err
}
