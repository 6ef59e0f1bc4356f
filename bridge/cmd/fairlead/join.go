package main

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge"
	"github.com/fairlead/fairlead/bridge/internal/join"
)

func agentCommand(o *options) *cobra.Command {
	a := &join.Agent{Release: bridge.Release}
	var ttl time.Duration
	command := &cobra.Command{
		Use:   "join --account ACCOUNT",
		Short: "Print the commands that install an agent in a cluster, with a token of its own and the bridges' pin",
		Args:  arguments(0, 0),
		Long: "Makes an enrolment token for one account and prints what to run in its cluster: with Helm, with kustomize, or with kubectl alone. The commands hold the\n" +
			"token: they are for the person who runs them, and not for a chat or a ticket.",
		RunE: func(c *cobra.Command, _ []string) error {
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
				fmt.Fprintln(c.ErrOrStderr(), "warning: "+legible(a.Warning))
			}
			return printWays(c.OutOrStdout(), a)
		},
	}
	flags := command.Flags()
	flags.StringVar(&a.Account, "account", "", "the account that the agent serves: the cluster that it runs in")
	flags.StringVar(&a.Address, "address", "",
		"how the agent reaches the bridges, HOST:PORT; by default agents.advertise of the bridge")
	flags.BoolVar(&a.Proxied, "proxied", false,
		"something between the agent and the bridges ends TLS: a proxy, a cloud load balancer (the bridges need agents.proxied)")
	flags.StringVar(&a.Namespace, "namespace", "fairlead", "namespace for the agent")
	flags.StringVar(&a.Rights, "rights", "deploy",
		"what Clouddriver may do in the cluster: view, deploy (workloads and what belongs to them) or admin (everything)")
	flags.DurationVar(&ttl, "ttl", 0, "how long the agent may come; 0: until its token is revoked")
	agent := &cobra.Command{Use: "agent", Aliases: []string{"agents"}, Short: "Agents"}
	agent.AddCommand(command, listAgentsCommand(o))
	return agent
}

// flagged names the flag that an error is about.
func flagged(err error) error {
	if problem := (*join.Problem)(nil); errors.As(err, &problem) {
		return usage("--%s: %s", problem.Field, problem.Text)
	}
	return err
}

func printWays(out io.Writer, a *join.Agent) error {
	var text strings.Builder
	fmt.Fprintf(&text, "Token %s was made for account %s. Run one of these where kubectl points to its cluster.\n",
		a.TokenID, a.Account)
	for _, way := range a.Ways() {
		heading := way.Name
		if way.Note != "" {
			heading += ": " + way.Note
		}
		fmt.Fprintf(&text, "\n# --- %s\n%s", heading, way.Script)
	}
	fmt.Fprintf(&text,
		"\n# The agent appears in \"fairlead agent list\" within seconds.\n# \"fairlead token revoke %s\" ends it.\n",
		a.TokenID)
	_, err := io.WriteString(out, text.String())
	return err
}
