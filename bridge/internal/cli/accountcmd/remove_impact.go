package accountcmd

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/fairlead/fairlead/bridge/internal/admin/accounthealth"
	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// previewTimeout limits the requests of a command that will fail anyway for lack of --yes.
const previewTimeout = 10 * time.Second

// loadImpacts returns the consequences of removing accounts together.
func loadImpacts(o *cmdutil.Options, c *cobra.Command, names []string) ([]*adminv1.RemovalImpact, error) {
	response, err := cmdutil.Call(o, c, cmdutil.AdminClient.PreviewAccountRemoval,
		&adminv1.PreviewAccountRemovalRequest{Names: names})
	return response.GetImpacts(), err
}

// printImpactsBeforeConfirmation shows what --yes would confirm. It reports no error, because the missing flag is the
// command's error.
func printImpactsBeforeConfirmation(o *cmdutil.Options, c *cobra.Command, args []string, f removeFlags) {
	defer c.SetContext(c.Context())
	ctx, cancel := context.WithTimeout(c.Context(), previewTimeout)
	defer cancel()
	c.SetContext(ctx)

	declared, dynamic, err := resolveAccountsToRemove(o, c, args, f)
	if err != nil {
		return
	}
	warnAboutConnectedAgents(o, c, args, dynamic)
	cmdutil.WarnAboutFreezes(o, c, slices.Concat(declared, dynamic))
	if impacts, err := loadImpacts(o, c, slices.Concat(declared, dynamic)); err == nil {
		printImpacts(c.ErrOrStderr(), impacts)
	}
}

func selectImpacts(impacts []*adminv1.RemovalImpact, accounts ...string) []*adminv1.RemovalImpact {
	return slices.DeleteFunc(slices.Clone(impacts), func(impact *adminv1.RemovalImpact) bool {
		return !slices.Contains(accounts, impact.GetAccount())
	})
}

func printImpacts(w io.Writer, impacts []*adminv1.RemovalImpact) {
	for _, impact := range impacts {
		fmt.Fprintf(w, "\nEffects of removing %s:\n", output.OneLine(impact.GetAccount()))
		builtIn := []*adminv1.RemovalEffect{impact.GetBuiltIn()}
		for _, effect := range slices.Concat(builtIn, impact.GetGroups(), impact.GetTokens()) {
			fmt.Fprintf(w, "* %s\n  %s\n", output.OneLine(effect.GetDescription()), output.OneLine(effect.GetFix()))
		}
	}
}

// printWithImpacts is like Options.Print, but adds the field "impacts" to JSON and YAML output.
func printWithImpacts(o *cmdutil.Options, c *cobra.Command, result proto.Message, impacts []*adminv1.RemovalImpact,
	table func(io.Writer)) error {
	if len(impacts) == 0 {
		return o.Print(c.OutOrStdout(), result, table)
	}

	document := &structpb.Struct{Fields: map[string]*structpb.Value{}}
	for _, message := range []proto.Message{result, &adminv1.PreviewAccountRemovalResponse{Impacts: impacts}} {
		text, err := protojson.MarshalOptions{EmitUnpopulated: true}.Marshal(message)
		if err != nil {
			return err
		}
		var part structpb.Struct
		if err := protojson.Unmarshal(text, &part); err != nil {
			return err
		}
		maps.Copy(document.Fields, part.GetFields())
	}
	return o.Print(c.OutOrStdout(), document, table)
}

// warnAboutConnectedAgents names the agents that still serve the accounts in args. It ignores patterns.
// It reports no error, because the removal reports a missing account or an unavailable bridge.
func warnAboutConnectedAgents(o *cmdutil.Options, c *cobra.Command, args, dynamic []string) {
	if !slices.ContainsFunc(args, func(arg string) bool { return !isPattern(arg) }) {
		return
	}
	response, _ := cmdutil.CallWithShortTimeout(c.Context(), o, cmdutil.AdminClient.ListAccounts,
		&adminv1.ListAccountsRequest{})
	for _, a := range response.GetAccounts() {
		isConnected := a.GetState() == "connected" || a.GetState() == "paused" || accounthealth.IsReconnecting(a)
		if !isConnected || !slices.Contains(args, a.GetName()) {
			continue
		}
		advice := ". Stop that agent first, or keep the account. While the agent is connected, it adds the account " +
			"again, or the bridge rejects the removal if the account's policy has replaceAfter"
		if slices.Contains(dynamic, a.GetName()) {
			advice = ""
		}
		cmdutil.Warnf(c, "agent %s is still connected for account %s%s", output.OneLine(a.GetAgent()),
			output.OneLine(a.GetName()), advice)
	}
}
