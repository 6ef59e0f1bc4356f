// Package operationscmd implements "fairlead operations", which shows the operation history and sets the operation
// mode of an account.
package operationscmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	"github.com/fairlead/fairlead/internal/english"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// NewCommand returns the "operations" command.
func NewCommand(o *cmdutil.Options) *cobra.Command {
	request := &adminv1.ListOperationsRequest{}
	var since time.Duration
	run := func(c *cobra.Command, _ []string) error {
		if since < 0 {
			return cmdutil.UsageErrorf("--since must not be negative, got %s", since)
		}
		request.SinceSeconds = uint64(since.Seconds())
		if request.GetVerb() == dryRunLabel {
			request.Verb = dryRunVerb
		}
		return listOperations(o, c, request)
	}
	parent := &cobra.Command{
		Use:     "operations",
		Aliases: []string{"operation", "ops"},
		Short:   "List and inspect the operations that ran on clusters",
		Long: `List and inspect the operations that ran on clusters. Without a subcommand, this is the same as
"fairlead operations list".`,
		Example: `  fairlead operations --account prod-eu --since 1d`,
		Args:    cmdutil.RangeArgs(0, 0),
		RunE:    run,
	}
	list := &cobra.Command{
		Use:     "list",
		Aliases: []string{"ls"},
		Short:   "List operations, newest first",
		Long: `List operations, newest first. A change has succeeded if the API server accepted it. Its workload
can still fail to start; "fairlead application list" shows the health of workloads.`,
		Example: `  fairlead operations list --account prod-eu --changes --since 7d
  fairlead operations list --execution 01JD4Y8Q2M7V5T0B3N6K9W1XZC
  fairlead operations list --outcome failed -o wide`,
		Args: cmdutil.RangeArgs(0, 0),
		RunE: run,
	}
	for _, c := range []*cobra.Command{parent, list} {
		flags := cmdutil.WithNameOutput(c).Flags()
		flags.StringVar(&request.Account, "account", "", "filter by account")
		flags.StringVar(&request.Application, "application", "",
			"filter by Spinnaker application, or by resources that are named after it")
		flags.StringVar(&request.Group, "group", "", "filter by the group through which accounts were addressed")
		flags.StringVar(&request.Verb, "verb", "", `filter by verb, such as get, apply, scale, "rollout undo", or "dry run"`)
		flags.StringVar(&request.Outcome, "outcome", "", "filter by outcome: "+strings.Join(OutcomeFilterValues(),
			", "))
		flags.StringVar(&request.User, "user", "", "filter by Spinnaker user")
		flags.StringVar(&request.Execution, "execution", "", "filter by pipeline execution ID, as shown in Deck")
		flags.BoolVar(&request.Mutations, "changes", false, "list only operations that may have changed a cluster")
		flags.DurationVar(&since, "since", 0, "list only operations newer than this duration, such as 90m or 7d")
		flags.Uint32Var(&request.Limit, "limit", 50, "maximum number of operations to list, up to 1000")
		flags.Uint32Var(&request.Offset, "offset", 0, "number of operations to skip")
	}
	show := &cobra.Command{
		Use:   "show ID",
		Short: "Show an operation and its timeline",
		Long: `Show an operation and its timeline.

For the 1,000 most recent operations, a unique prefix of the ID is enough.`,
		Example: `  fairlead operations show 3f9c2a71`,
		Args:    cmdutil.RangeArgs(1, 1),
		RunE: func(c *cobra.Command, args []string) error {
			found, err := findOperation(o, c, args[0])
			if err != nil {
				return err
			}
			return o.Print(c.OutOrStdout(), found, func(w io.Writer) {
				printOperation(w, found, lookUpAgentNames(c.Context(), o))
			})
		},
	}
	parent.AddCommand(list, show, modeCommand(o))
	return parent
}

// maxOperations is the maximum number of operations that a bridge returns for one request.
const maxOperations = 1000

// findOperation returns the operation with the given ID. If there is no exact match, it searches the recent operations
// for a unique ID that starts with id.
func findOperation(o *cmdutil.Options, c *cobra.Command, id string) (*adminv1.Operation, error) {
	if id == "" {
		return nil, cmdutil.UsageErrorf("the operation ID must not be empty")
	}
	exact, err := cmdutil.Call(o, c, cmdutil.AdminClient.ListOperations, &adminv1.ListOperationsRequest{Id: id,
		Limit: 1})
	if err != nil {
		return nil, err
	}
	if len(exact.GetOperations()) > 0 {
		return exact.GetOperations()[0], nil
	}
	recent, err := cmdutil.Call(o, c, cmdutil.AdminClient.ListOperations,
		&adminv1.ListOperationsRequest{Limit: maxOperations})
	if err != nil {
		return nil, err
	}
	matches := slices.DeleteFunc(recent.GetOperations(), func(op *adminv1.Operation) bool {
		return !strings.HasPrefix(op.GetId(), id)
	})
	switch len(matches) {
	case 0:
		return nil, cmdutil.NewError(cmdutil.ExitNotFound, fmt.Sprintf("operation %q not found in the history", id))
	case 1:
		return matches[0], nil
	}
	return nil, cmdutil.UsageErrorf("operation ID %q is ambiguous; it matches %s", id, output.TruncateList(output.Names(matches, (*adminv1.Operation).GetId)))
}

// agentNamesByInstance maps the instance IDs of connected agents to their names. It is nil if the agents could not be
// listed.
type agentNamesByInstance map[string]string

func lookUpAgentNames(ctx context.Context, o *cmdutil.Options) agentNamesByInstance {
	response, err := cmdutil.CallWithShortTimeout(ctx, o, cmdutil.AdminClient.ListAgents, &adminv1.ListAgentsRequest{})
	if err != nil {
		return nil
	}
	names := agentNamesByInstance{}
	for _, a := range response.GetAgents() {
		names[a.GetInstance()] = a.GetAgent()
	}
	return names
}

// nameForOperation returns the name of the agent that ran an operation.
//
// Bridges up to release 0.2.0 did not record the name, only "INSTANCE.IDENTITY". For their operations, the name is
// looked up by instance ID. If that instance has disconnected, the result is the instance ID, which users can look up
// in the bridge's log.
func (n agentNamesByInstance) nameForOperation(op *adminv1.Operation) string {
	instance := op.GetAgent()
	if i := strings.LastIndex(instance, "."); i >= 0 {
		instance = instance[:i]
	}
	switch {
	case op.GetAgentName() != "" || instance == "":
		return op.GetAgentName()
	case n[instance] != "":
		return n[instance]
	case n == nil:
		return "instance " + instance
	}
	return "instance " + instance + " (no longer connected)"
}

func printEmptyResultHint(c *cobra.Command, o *cmdutil.Options, request *adminv1.ListOperationsRequest) {
	w := c.ErrOrStderr()
	fmt.Fprintln(w, "No operations found.")
	if name := request.GetAccount(); name != "" && o.TryGetGroup(c.Context(), name) != nil {
		fmt.Fprintf(w, "%q is a group; use --group instead of --account.\n", name)
	}
	if request.GetExecution() != "" {
		fmt.Fprintln(w, "--execution needs the full execution ID, exactly as it appears in Deck's URL. "+
			"A stage that was rejected for its annotations has no operations.")
	}
}

func listOperations(o *cmdutil.Options, c *cobra.Command, request *adminv1.ListOperationsRequest) error {
	request.Outcome = storedOutcome(request.GetOutcome())
	response, err := cmdutil.Call(o, c, cmdutil.AdminClient.ListOperations, request)
	if err != nil {
		return err
	}
	// Validate --outcome only if no operation matched, because a newer bridge may support outcomes that this CLI does
	// not recognize.
	if outcome := request.GetOutcome(); len(response.GetOperations()) == 0 && outcome != "" &&
		!slices.Contains(OutcomeFilterValues(), outcomeName(outcome)) {
		return cmdutil.UsageErrorf("--outcome: unknown outcome %q; valid outcomes are %s", outcome, strings.Join(OutcomeFilterValues(), ", "))
	}
	hasNoGroup := func(op *adminv1.Operation) bool { return op.GetGroup() == "" }
	if request.GetGroup() != "" && slices.ContainsFunc(response.GetOperations(), hasNoGroup) {
		return errors.New("--group: this bridge cannot filter operations by group; upgrade the bridge, or use --account")
	}
	ids := output.Names(response.GetOperations(), (*adminv1.Operation).GetId)
	return o.PrintList(c.OutOrStdout(), response, ids, func(w io.Writer) {
		if len(ids) == 0 {
			printEmptyResultHint(c, o, request)
		}
		var agents agentNamesByInstance
		if o.IsWide() {
			agents = lookUpAgentNames(c.Context(), o)
		}
		output.PrintRow(w, o.AppendWideCells([]string{"RECEIVED", "ACCOUNT", "VERB", "TARGET", "OUTCOME", "DURATION",
			"AGENT TIME", "USER", "EXECUTION", "ID"}, "BRIDGE", "AGENT", "APPLICATION", "GROUP", "REASON")...)
		for _, op := range response.GetOperations() {
			output.PrintRow(w, o.AppendWideCells([]string{op.GetReceived().AsTime().Format(time.RFC3339),
				op.GetAccount(),
				displayVerb(op), op.GetTarget(), displayOutcome(op), formatElapsed(op.GetReceived(), op.GetAnswered()),
				formatElapsed(op.GetStarted(), op.GetFinished()), op.GetUser(), op.GetExecution(), op.GetId()},
				op.GetBridge(), agents.nameForOperation(op), op.GetApplication(), op.GetGroup(), op.GetReason())...)
		}
	})
}

// The operation history stores a dry run as dryRunVerb, and the CLI displays it as dryRunLabel.
const dryRunVerb, dryRunLabel = "rehearsal", "dry run"

// displayVerb returns the verb to display for an operation.
func displayVerb(op *adminv1.Operation) string {
	if op.GetVerb() == dryRunVerb {
		return dryRunLabel
	}
	return op.GetVerb()
}

func formatElapsed(from, to *timestamppb.Timestamp) string {
	if from == nil || to == nil {
		return ""
	}
	return to.AsTime().Sub(from.AsTime()).String()
}

func printOperation(w io.Writer, op *adminv1.Operation, agents agentNamesByInstance) {
	for _, line := range [][2]string{
		{"ID", op.GetId()}, {"ACCOUNT", op.GetAccount()}, {"VERB", displayVerb(op)}, {"TARGET", op.GetTarget()},
		{"OUTCOME", displayOutcome(op)}, {"REASON", op.GetReason()}, {"SHA-256", op.GetSha256()},
		{"USER", op.GetUser()}, {"EXECUTION", op.GetExecution()}, {"APPLICATION", op.GetApplication()},
		{"GROUP", op.GetGroup()}, {"BRIDGE", op.GetBridge()}, {"AGENT", agents.nameForOperation(op)},
		{"RECEIVED", op.GetReceived().AsTime().Format(time.RFC3339Nano)},
	} {
		output.PrintRow(w, line[0], line[1])
	}
	for _, hop := range []struct {
		name string
		at   *timestamppb.Timestamp
	}{{"SENT", op.GetSent()}, {"STARTED", op.GetStarted()}, {"FINISHED", op.GetFinished()},
		{"ANSWERED", op.GetAnswered()}} {
		after := ""
		if hop.at != nil {
			after = "+" + formatElapsed(op.GetReceived(), hop.at)
		}
		output.PrintRow(w, hop.name, after)
	}
	output.PrintRow(w, "API SERVER TIME", fmt.Sprintf("%dms", op.GetServerMs()))
}

func modeCommand(o *cmdutil.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "mode [PATTERN failover|distributed|default]",
		Short: "Show or set how operations are routed to an account's agents",
		Long: `Show or set how operations are routed when several agents serve an account:

  failover     Use the agent that also caches the account.
  distributed  Use the least busy agent.
  default      Use the operations.mode setting in the bridge configuration.

PATTERN is an account name or a pattern, in which * matches any characters. If several patterns
match an account, the longest one applies. In-progress operations are not affected.`,
		Example: `  fairlead operations mode
  fairlead operations mode 'prod-*' distributed`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 0 && len(args) != 2 {
				return fmt.Errorf("expected either no arguments or two (a pattern and a mode), got %s", english.Pluralize(len(args), "argument"))
			}
			return nil
		},
		RunE: func(c *cobra.Command, args []string) error {
			client, err := o.Client()
			if err != nil {
				return err
			}
			if len(args) == 2 {
				mode := strings.TrimSuffix(args[1], "default")
				if _, err := client.SetOperationsMode(c.Context(),
					&adminv1.SetOperationsModeRequest{Pattern: args[0], Mode: mode}); err != nil {
					return err
				}
			}
			response, err := client.ListOperationsModes(c.Context(), &adminv1.ListOperationsModesRequest{})
			if err != nil {
				return err
			}
			return o.Print(c.OutOrStdout(), response, func(w io.Writer) {
				output.PrintRow(w, "PATTERN", "MODE", "SINCE")
				for _, m := range response.GetModes() {
					output.PrintRow(w, m.GetPattern(), m.GetMode(), output.FormatAgo(m.GetSince(), time.Now()))
				}
				output.PrintRow(w, "(default)", response.GetDefaultMode(), "")
			})
		},
	}
}
