package main

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/fairlead/fairlead/bridge"
	"github.com/fairlead/fairlead/bridge/internal/join"
)

func agentCommand(o *options) *cobra.Command {
	a := &join.Agent{Release: bridge.Release}
	var ttl time.Duration
	command := &cobra.Command{
		Use:   "join --account ACCOUNT",
		Short: "Print the commands that install an agent in a cluster",
		Long: `Create an enrollment token for one account and print the commands that install an agent in the
account's cluster. You can install the agent with Helm or kustomize. With the default RBAC level,
you can also use kubectl.

The output contains the token. Do not paste it into a chat or a ticket.`,
		Example: `  fairlead agent join --account prod-eu
  fairlead agent join --account prod-eu --address bridges.example.com:9091 --rbac view
  fairlead agent join --account prod-eu --ttl 30d -o json`,
		Args: arguments(0, 0),
		RunE: func(c *cobra.Command, _ []string) error {
			if a.Account == "" {
				return usage("--account is required; specify the Spinnaker account name for the cluster, such as --account prod-eu")
			}
			if err := a.Check(); err != nil {
				return flagged(err)
			}
			client, err := o.client()
			if err != nil {
				return err
			}
			if err := a.Admit(c.Context(), client, ttl); err != nil {
				return flagged(err)
			}
			if a.Warning != "" {
				warnf(c, "%s", a.Warning)
			}
			if o.forPrograms() {
				document, err := joinDocument(a)
				if err != nil {
					return err
				}
				return o.print(c.OutOrStdout(), document, nil)
			}
			return printWays(c.OutOrStdout(), a)
		},
	}
	flags := command.Flags()
	flags.StringVar(&a.Account, "account", "", "name of the account for the cluster that the agent runs in (required)")
	flags.StringVar(&a.Address, "address", "",
		"HOST:PORT that the agent connects to (default: the bridge's agents.advertise setting)")
	flags.BoolVar(&a.Proxied, "proxied", false,
		"connect through a proxy or load balancer that terminates TLS; requires agents.proxied on the bridges")
	flags.StringVar(&a.Namespace, "namespace", "fairlead", "namespace to install the agent in")
	flags.StringVar(&a.Rights, "rbac", "deploy",
		"permission level for the agent: \"view\" (read-only), \"deploy\" (write access to workloads and related resources), or \"admin\" (full access)")
	addFlagAlias(command, "rights", "rbac")
	flags.DurationVar(&ttl, "ttl", 0, "lifetime of the enrollment token, such as 30d (default: never expires)")
	agent := &cobra.Command{Use: "agent", Aliases: []string{"agents"}, Short: "Install and list agents"}
	agent.AddCommand(command, listAgentsCommand(o))
	return agent
}

// flagged names the flag that an error is about.
func flagged(err error) error {
	if problem := (*join.Problem)(nil); errors.As(err, &problem) {
		flag := problem.Field
		if flag == "rights" {
			flag = "rbac"
		}
		return usage("--%s: %s", flag, problem.Text)
	}
	return err
}

// joinDocument returns the result of "agent join" for JSON and YAML output.
func joinDocument(a *join.Agent) (*structpb.Struct, error) {
	var methods []any
	for _, way := range a.Ways() {
		methods = append(methods, map[string]any{"name": way.Name, "note": way.Note, "script": way.Script})
	}
	return structpb.NewStruct(map[string]any{
		"account": a.Account, "namespace": a.Namespace, "rbac": a.Rights, "address": a.Address, "caPin": a.Pin,
		"tokenId": a.TokenID, "token": a.Token, "installMethods": methods,
	})
}

func printWays(out io.Writer, a *join.Agent) error {
	var text strings.Builder
	fmt.Fprintf(&text, "Created token %s for account %s. Run one of the following blocks against the target cluster.\n",
		a.TokenID, a.Account)
	for _, way := range a.Ways() {
		heading := way.Name
		if way.Note != "" {
			heading += ": " + way.Note
		}
		fmt.Fprintf(&text, "\n# --- %s\n%s", heading, way.Script)
	}
	fmt.Fprintf(&text,
		"\n# The agent appears in \"fairlead agent list\" within seconds.\n# To revoke its access, run \"fairlead token revoke %s\".\n",
		a.TokenID)
	_, err := io.WriteString(out, text.String())
	return err
}
