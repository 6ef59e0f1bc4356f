package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/timestamppb"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func operationsCommand(o *options) *cobra.Command {
	request := &adminv1.ListOperationsRequest{}
	var since time.Duration
	run := func(c *cobra.Command, _ []string) error {
		if since < 0 {
			return usage("--since must not be negative, got %s", since)
		}
		request.SinceSeconds = uint64(since.Seconds())
		if request.GetVerb() == dryRunLabel {
			request.Verb = dryRunVerb
		}
		return o.listOperations(c, request)
	}
	all := &cobra.Command{
		Use:     "operations",
		Aliases: []string{"operation", "ops"},
		Short:   "List and inspect the operations that ran on clusters",
		Long: `List and inspect the operations that ran on clusters. Without a subcommand, this is the same as
"fairlead operations list".`,
		Example: `  fairlead operations --account prod-eu --since 1d`,
		Args:    arguments(0, 0),
		RunE:    run,
	}
	list := &cobra.Command{
		Use:     "list",
		Aliases: []string{"ls"},
		Short:   "List operations, newest first",
		Example: `  fairlead operations list --account prod-eu --changes --since 7d
  fairlead operations list --outcome failed -o wide`,
		Args: arguments(0, 0),
		RunE: run,
	}
	for _, c := range []*cobra.Command{all, list} {
		flags := withNameOutput(c).Flags()
		flags.StringVar(&request.Account, "account", "", "filter by account")
		flags.StringVar(&request.Application, "application", "", "filter by Spinnaker application, based on resource names")
		flags.StringVar(&request.Verb, "verb", "", `filter by verb, such as get, apply, scale, "rollout undo", or "dry run"`)
		flags.StringVar(&request.Outcome, "outcome", "", "filter by outcome: "+strings.Join(operationOutcomes(), ", "))
		flags.StringVar(&request.User, "user", "", "filter by Spinnaker user")
		flags.StringVar(&request.Execution, "execution", "", "filter by pipeline execution ID")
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
		Args:    arguments(1, 1),
		RunE: func(c *cobra.Command, args []string) error {
			found, err := o.findOperation(c, args[0])
			if err != nil {
				return err
			}
			return o.print(c.OutOrStdout(), found, func(w io.Writer) {
				printOperation(w, found, o.lookUpAgentNames(c.Context()))
			})
		},
	}
	all.AddCommand(list, show, modeCommand(o))
	return all
}

func operationOutcomes() []string {
	return []string{"running", "succeeded", "failed", "not_started", "cancelled", "result_lost", "unknown", "absent",
		"refused", "caller gone"}
}

// maxOperations is the most that a bridge returns for one request.
const maxOperations = 1000

// findOperation returns the operation with an ID, or the only recent operation whose ID has that prefix.
func (o *options) findOperation(c *cobra.Command, id string) (*adminv1.Operation, error) {
	if id == "" {
		return nil, usage("the operation ID must not be empty")
	}
	exact, err := ask(o, c, api.ListOperations, &adminv1.ListOperationsRequest{Id: id, Limit: 1})
	if err != nil {
		return nil, err
	}
	if len(exact.GetOperations()) > 0 {
		return exact.GetOperations()[0], nil
	}
	recent, err := ask(o, c, api.ListOperations, &adminv1.ListOperationsRequest{Limit: maxOperations})
	if err != nil {
		return nil, err
	}
	matches := slices.DeleteFunc(recent.GetOperations(), func(p *adminv1.Operation) bool {
		return !strings.HasPrefix(p.GetId(), id)
	})
	switch len(matches) {
	case 0:
		return nil, &failure{exitNotFound, fmt.Sprintf("operation %q not found in the history", id)}
	case 1:
		return matches[0], nil
	}
	return nil, usage("operation ID %q is ambiguous; it matches %s", id, some(namesOf(matches, (*adminv1.Operation).GetId)))
}

// agentNames maps the instance IDs of connected agents to their names. It is nil if they could not be listed.
type agentNames map[string]string

func (o *options) lookUpAgentNames(ctx context.Context) agentNames {
	response, err := lookUp(ctx, o, api.ListAgents, &adminv1.ListAgentsRequest{})
	if err != nil {
		return nil
	}
	names := agentNames{}
	for _, a := range response.GetAgents() {
		names[a.GetInstance()] = a.GetAgent()
	}
	return names
}

// of returns the name of the agent that ran an operation. Bridges up to 0.2.0 recorded only "INSTANCE.IDENTITY". If
// that instance is gone, of returns its ID, which the bridge logs with the name.
func (n agentNames) of(p *adminv1.Operation) string {
	instance := p.GetAgent()
	if i := strings.LastIndex(instance, "."); i >= 0 {
		instance = instance[:i]
	}
	switch {
	case p.GetAgentName() != "" || instance == "":
		return p.GetAgentName()
	case n[instance] != "":
		return n[instance]
	case n == nil:
		return "instance " + instance
	}
	return "instance " + instance + " (no longer connected)"
}

func (o *options) listOperations(c *cobra.Command, request *adminv1.ListOperationsRequest) error {
	answer, err := ask(o, c, api.ListOperations, request)
	if err != nil {
		return err
	}
	// This check follows the request, because a newer bridge may know more outcomes.
	if outcome := request.GetOutcome(); len(answer.GetOperations()) == 0 && outcome != "" &&
		!slices.Contains(operationOutcomes(), outcome) {
		return usage("--outcome: unknown outcome %q; valid outcomes are %s", outcome, strings.Join(operationOutcomes(), ", "))
	}
	ids := namesOf(answer.GetOperations(), (*adminv1.Operation).GetId)
	return o.printList(c.OutOrStdout(), answer, ids, func(w io.Writer) {
		var agents agentNames
		if o.wide() {
			agents = o.lookUpAgentNames(c.Context())
		}
		row(w, o.withMore([]string{"RECEIVED", "ACCOUNT", "VERB", "TARGET", "OUTCOME", "DURATION", "AGENT TIME", "USER",
			"EXECUTION", "ID"}, "BRIDGE", "AGENT", "REASON")...)
		for _, p := range answer.GetOperations() {
			row(w, o.withMore([]string{p.GetReceived().AsTime().Format(time.RFC3339), p.GetAccount(), verbOf(p),
				p.GetTarget(), outcomeOf(p), between(p.GetReceived(), p.GetAnswered()),
				between(p.GetStarted(), p.GetFinished()), p.GetUser(), p.GetExecution(), p.GetId()}, p.GetBridge(),
				agents.of(p), p.GetReason())...)
		}
	})
}

// The history stores a dry run with the verb dryRunVerb.
const dryRunVerb, dryRunLabel = "rehearsal", "dry run"

// verbOf returns the verb to display for an operation.
func verbOf(p *adminv1.Operation) string {
	if p.GetVerb() == dryRunVerb {
		return dryRunLabel
	}
	return p.GetVerb()
}

// outcomeOf tells apart what succeeded with a warning. Its reason is the warning, which "operations show" and
// "-o wide" have in full.
func outcomeOf(p *adminv1.Operation) string {
	if p.GetOutcome() == "succeeded" && p.GetReason() != "" {
		return p.GetOutcome() + " (with warning)"
	}
	return p.GetOutcome()
}

func between(from, to *timestamppb.Timestamp) string {
	if from == nil || to == nil {
		return ""
	}
	return to.AsTime().Sub(from.AsTime()).String()
}

func printOperation(w io.Writer, p *adminv1.Operation, agents agentNames) {
	for _, line := range [][2]string{
		{"ID", p.GetId()}, {"ACCOUNT", p.GetAccount()}, {"VERB", verbOf(p)}, {"TARGET", p.GetTarget()},
		{"OUTCOME", outcomeOf(p)}, {"REASON", p.GetReason()}, {"SHA-256", p.GetSha256()},
		{"USER", p.GetUser()}, {"EXECUTION", p.GetExecution()}, {"BRIDGE", p.GetBridge()},
		{"AGENT", agents.of(p)},
		{"RECEIVED", p.GetReceived().AsTime().Format(time.RFC3339Nano)},
	} {
		row(w, line[0], line[1])
	}
	for _, hop := range []struct {
		name string
		at   *timestamppb.Timestamp
	}{{"SENT", p.GetSent()}, {"STARTED", p.GetStarted()}, {"FINISHED", p.GetFinished()},
		{"ANSWERED", p.GetAnswered()}} {
		after := ""
		if hop.at != nil {
			after = "+" + between(p.GetReceived(), hop.at)
		}
		row(w, hop.name, after)
	}
	row(w, "API SERVER TIME", fmt.Sprintf("%dms", p.GetServerMs()))
}

func modeCommand(o *options) *cobra.Command {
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
				return fmt.Errorf("expected either no arguments or two (a pattern and a mode), got %s", quantity(len(args), "argument"))
			}
			return nil
		},
		RunE: func(c *cobra.Command, args []string) error {
			client, err := o.client()
			if err != nil {
				return err
			}
			if len(args) == 2 {
				mode := strings.TrimSuffix(args[1], "default")
				if _, err := client.SetOperationsMode(c.Context(),
					connect.NewRequest(&adminv1.SetOperationsModeRequest{Pattern: args[0], Mode: mode})); err != nil {
					return err
				}
			}
			response, err := client.ListOperationsModes(c.Context(),
				connect.NewRequest(&adminv1.ListOperationsModesRequest{}))
			if err != nil {
				return err
			}
			return o.print(c.OutOrStdout(), response.Msg, func(w io.Writer) {
				row(w, "PATTERN", "MODE", "SINCE")
				for _, m := range response.Msg.GetModes() {
					row(w, m.GetPattern(), m.GetMode(), ago(m.GetSince(), time.Now()))
				}
				row(w, "(default)", response.Msg.GetDefaultMode(), "")
			})
		},
	}
}
