package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func groupCommand(o *options) *cobra.Command {
	group := &cobra.Command{Use: "group", Short: "Accounts that stand for many clusters",
		Long: "Groups are in the bridges' configuration (accounts.groups), or made with \"fairlead group set\"; docs/groups.md explains them."}
	group.AddCommand(&cobra.Command{
		Use:     "list",
		Aliases: []string{"ls"},
		Short:   "All groups, and the waves in which their accounts get a change",
		Args:    arguments(0, 0),
		RunE: func(c *cobra.Command, _ []string) error {
			answer, err := ask(o, c, api.ListGroups, &adminv1.ListGroupsRequest{})
			if err != nil {
				return err
			}
			return o.print(c.OutOrStdout(), answer,
				func(w io.Writer) {
					printGroups(w, answer.GetGroups())
					if why := answer.GetStopped(); why != "" {
						fmt.Fprintln(w, "\nAll "+why+".")
					}
				})
		},
	})
	group.AddCommand(&cobra.Command{
		Use:   "release",
		Short: "Let groups go on that were stopped because changes failed in too many accounts",
		Long: "Groups change nothing while changes fail in too many accounts (accounts.groupBrake). After this command, what failed until now counts no more: for a\n" +
			"deploy that mends the fault, or takes the faulty one back.",
		Args: arguments(0, 0),
		RunE: func(c *cobra.Command, _ []string) error {
			client, err := o.client()
			if err != nil {
				return err
			}
			request := connect.NewRequest(&adminv1.ReleaseGroupsRequest{})
			if _, err := client.ReleaseGroups(c.Context(), request); err != nil {
				return err
			}
			fmt.Fprintln(c.OutOrStdout(), "Groups go on.")
			return nil
		},
	})
	group.AddCommand(groupSetCommand(o), groupDeleteCommand(o), groupSyncCommand(o), groupShowCommand(o),
		groupStatusCommand(o), groupAbortCommand(o))
	return group
}

// groupDefinition is a group as accounts.groups has it.
type groupDefinition struct {
	Name            string            `json:"name"`
	Accounts        []string          `json:"accounts"`
	Except          []string          `json:"except,omitempty"`
	Zones           []string          `json:"zones,omitempty"`
	Labels          map[string]string `json:"labels,omitempty"`
	Waves           []string          `json:"waves,omitempty"`
	MaximumFailures uint32            `json:"maximumFailures,omitempty"`
	SkipAbsent      bool              `json:"skipAbsent,omitempty"`
	AwaitAbsent     string            `json:"awaitAbsent,omitempty"`
	Settle          string            `json:"settle,omitempty"`
}

func groupSetCommand(o *options) *cobra.Command {
	var d groupDefinition
	set := &cobra.Command{
		Use:   "set GROUP --accounts PATTERN,…",
		Short: "Make a group, or change one that was made so",
		Long: "Makes a group at all bridges within seconds, or gives one other members and waves. What is not given is as by default (docs/groups.md). Groups of the\n" +
			"bridges' configuration are changed there.",
		Example: "  fairlead group set eu-shops --accounts 'shop-eu-*' --labels env=prod --waves 1,10%",
		Args:    arguments(1, 1),
		RunE: func(c *cobra.Command, args []string) error {
			d.Name = args[0]
			definition, err := json.Marshal(d)
			if err != nil {
				return err
			}
			client, err := o.client()
			if err != nil {
				return err
			}
			request := connect.NewRequest(&adminv1.SetGroupRequest{Definition: string(definition)})
			if _, err := client.SetGroup(c.Context(), request); err != nil {
				return err
			}
			fmt.Fprintf(c.OutOrStdout(), "Group %s is set.\n", d.Name)
			return nil
		},
	}
	flags := set.Flags()
	flags.StringSliceVar(&d.Accounts, "accounts", nil, "patterns of the members' names")
	flags.StringSliceVar(&d.Except, "except", nil, "patterns of names that are no members")
	flags.StringSliceVar(&d.Zones, "zones", nil, "patterns of the zones of members' agents")
	flags.StringToStringVar(&d.Labels, "labels", nil, "labels that members have, NAME=PATTERN,…")
	flags.StringSliceVar(&d.Waves, "waves", nil, "how many have a change after each wave: 1,10%")
	flags.Uint32Var(&d.MaximumFailures, "maximum-failures", 0, "how many may fail without stopping the next wave")
	flags.BoolVar(&d.SkipAbsent, "skip-absent", false, "leave out clusters whose agent is away")
	flags.StringVar(&d.AwaitAbsent, "await-absent", "", "how long to wait for them first: 5m")
	flags.StringVar(&d.Settle, "settle", "", "how long the workloads of a wave may take to be ready: 3m")
	return set
}

func groupDeleteCommand(o *options) *cobra.Command {
	return &cobra.Command{
		Use:     "delete GROUP",
		Aliases: []string{"rm"},
		Short:   "Take a group out of Clouddriver; its accounts stay",
		Args:    arguments(1, 1),
		RunE: func(c *cobra.Command, args []string) error {
			client, err := o.client()
			if err != nil {
				return err
			}
			request := connect.NewRequest(&adminv1.DeleteGroupRequest{Name: args[0]})
			if _, err := client.DeleteGroup(c.Context(), request); err != nil {
				return err
			}
			fmt.Fprintf(c.OutOrStdout(), "Group %s is deleted. Its accounts stay.\n", args[0])
			return nil
		},
	}
}

func printGroups(w io.Writer, list []*adminv1.Group) {
	if len(list) == 0 {
		fmt.Fprintln(w, "There are no groups; \"fairlead group set\" makes one (docs/groups.md).")
		return
	}
	row(w, "GROUP", "ACCOUNTS", "WAVES", "MADE BY", "PROBLEM")
	for _, g := range list {
		accounts, waves := 0, make([]string, len(g.GetWaves()))
		for i, wave := range g.GetWaves() {
			n := len(wave.GetAccounts())
			accounts, waves[i] = accounts+n, fmt.Sprint(n)
			if n == 1 {
				waves[i] = wave.GetAccounts()[0]
			}
		}
		row(w, g.GetName(), fmt.Sprint(accounts), strings.Join(waves, ", then "),
			cmp.Or(g.GetActor(), "configuration"), g.GetProblem())
	}
}
