package accountcmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	"github.com/fairlead/fairlead/internal/english"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// kindFlag is a string flag that rejects a second value instead of replacing the first.
type kindFlag string

func (k *kindFlag) String() string { return string(*k) }
func (k *kindFlag) Type() string   { return "string" }

func (k *kindFlag) Set(value string) error {
	if *k != "" {
		return errors.New("specify the flag only once, or omit it to resync all kinds")
	}
	*k = kindFlag(value)
	return nil
}

func resyncCommand(o *cmdutil.Options) *cobra.Command {
	var kind kindFlag
	resync := &cobra.Command{
		Use:   "resync ACCOUNT",
		Short: "Compare an account's cache with the cluster and repair differences",
		Long: `List an account's resources from the API server again, and compare them with the cache. The
comparison includes manifests. The command waits until all differences are repaired. It fails if a
kind cannot be listed, or if a difference remains.

Agents and bridges also check the cache automatically at regular intervals. Resync is not available
in polling mode.`,
		Example: `  fairlead account resync prod-eu
  fairlead account resync prod-eu --kind pod`,
		Args: cmdutil.RangeArgs(1, 1),
		RunE: func(c *cobra.Command, args []string) error {
			response, err := cmdutil.Call(o, c, cmdutil.AdminClient.ResyncAccount,
				&adminv1.ResyncAccountRequest{Name: args[0], Kind: string(kind)})
			if err != nil {
				return o.ExplainErrorIfGroup(c.Context(), args[0], err)
			}
			if err := o.Print(c.OutOrStdout(), response, func(w io.Writer) { printResync(w, response) }); err != nil {
				return err
			}
			return checkResync(args[0], response)
		},
	}
	resync.Flags().Var(&kind, "kind",
		"resync only this kind (such as pod, replicaSet, or CronTab.stable.example.com) and its relationships")
	return resync
}

// checkResync returns an error if the cache may still differ from the cluster.
func checkResync(account string, response *adminv1.ResyncAccountResponse) error {
	if failures := response.GetListFailures(); len(failures) > 0 {
		return fmt.Errorf("account %q: %s failed, so those resources may be out of date or missing in the cache",
			account, english.Pluralize(len(failures), "list"))
	}
	for _, g := range response.GetGroups() {
		if g.GetGaveUp() {
			return fmt.Errorf("account %q: the cache for %s is still out of sync after two attempts; "+
				"see the bridge's log for the resources that cannot be stored", account, describeRowGroup(g))
		}
	}
	return nil
}

func describeRowGroup(g *adminv1.ResyncedGroup) string {
	if g.GetLinkedKind() == "" {
		return g.GetKind()
	}
	return "links from " + g.GetKind() + " to " + g.GetLinkedKind()
}

func printResync(w io.Writer, response *adminv1.ResyncAccountResponse) {
	output.PrintRow(w, "KIND", "LINKED KIND", "RESULT")
	for _, g := range response.GetGroups() {
		result := "in sync"
		switch {
		case g.GetGaveUp():
			result = "out of sync"
		case g.GetDiffered():
			result = "repaired"
		}
		output.PrintRow(w, g.GetKind(), g.GetLinkedKind(), result)
	}
	for _, f := range response.GetListFailures() {
		result := "not listed"
		if f.GetNamespace() != "" {
			result += " in namespace " + f.GetNamespace()
		}
		output.PrintRow(w, cmp.Or(f.GetKind(), "*"), "", result+": "+f.GetReason())
	}
}
