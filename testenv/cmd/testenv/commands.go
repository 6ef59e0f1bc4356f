package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/faultnet"
	"github.com/spf13/cobra"
)

func newCommand() *cobra.Command {
	root := &cobra.Command{
		Use:           "testenv",
		Short:         "Run Fairlead and its dependencies as local processes on loopback ports",
		SilenceErrors: true, SilenceUsage: true,
	}
	var dir string
	for _, command := range []*cobra.Command{upCommand(&dir), downCommand(&dir), statusCommand(&dir),
		restartCommand(&dir), networkCommand(&dir)} {
		command.Flags().StringVar(&dir, "dir", "", "directory of the environment")
		_ = command.MarkFlagRequired("dir")
		root.AddCommand(command)
	}
	root.AddCommand(prepareCommand(), archiveCommand(), toolsCommand(), goldenCommand(), goldenHealthCommand())
	return root
}

func upCommand(dir *string) *cobra.Command {
	var options testenv.Options
	var foreground bool
	var vault string
	command := &cobra.Command{
		Use:   "up --dir DIR",
		Short: "Start an environment, wait until it is healthy, and write its addresses to DIR/env.json",
		Args:  cobra.NoArgs,
		RunE: func(command *cobra.Command, _ []string) error {
			options.Dir, options.Progress, options.DiesWithParent = *dir, command.ErrOrStderr(), foreground
			switch options.Vault, options.VaultContainer = vault != "", vault == "container"; vault {
			case "", "process", "container":
			default:
				return fmt.Errorf("--vault=%s: write --vault, or --vault=container", vault)
			}
			env, err := testenv.Up(command.Context(), options)
			if err != nil {
				return err
			}
			printEndpoints(command.OutOrStdout(), env)
			if !foreground {
				return nil
			}
			_, _ = fmt.Fprintln(command.OutOrStdout(), "Press Ctrl-C to stop.")
			return stopOnInterrupt(command.Context(), env)
		},
	}
	flags := command.Flags()
	flags.StringVar(&options.Clouddriver, "clouddriver", "", "release of Clouddriver (1.38, 2026.2), or "+
		testenv.NoClouddriver+" (default: the newest available)")
	flags.StringVar(&options.Database, "database", testenv.DefaultDatabase(),
		"database server: "+strings.Join(testenv.DatabaseKinds(), ", "))
	flags.BoolVar(&options.Stock, "stock", false,
		"add a second account for each cluster, NAME-stock, that uses the built-in provider")
	flags.StringVar(&options.StockKubectl, "stock-kubectl", testenv.CurrentKubectl,
		"kubectl of the stock accounts: current, or 1.22 as in Clouddriver's official images")
	flags.StringVar(&options.Cache, "cache", testenv.SQLCache,
		"Clouddriver's cache: sql, or redis, which runs the bridges in polling mode")
	flags.BoolVar(&options.Orca, "orca", false, "start a real Orca too, with Redis and a fake Front50")
	flags.BoolVar(&options.Gate, "gate", false, "start a real Gate too; implies --orca")
	flags.BoolVar(&options.Deck, "deck", false, "start a real Deck and Front50 too; implies --gate")
	flags.BoolVar(&options.Fiat, "fiat", false, "start a real Fiat and Front50 too, and enforce account permissions")
	flags.IntVar(&options.Clusters, "clusters", 1, "number of clusters, each with an agent")
	flags.IntVar(&options.Bridges, "bridges", 1,
		"number of bridges, including the Clouddriver sidecars")
	flags.IntVar(&options.Clouddrivers, "clouddrivers", 1,
		"number of Clouddriver replicas, each with a bridge sidecar")
	flags.IntVar(&options.AgentsPerCluster, "agents-per-cluster", 1,
		"number of agent replicas for each cluster")
	flags.BoolVar(&options.Network, "network", false,
		"add a load balancer with fault injection (see testenv network)")
	flags.StringVar(&options.Cluster, "cluster", testenv.FullCluster,
		"cluster type: "+strings.Join(testenv.ClusterKinds(), ", "))
	flags.StringVar(&options.Kubeconfig, "kubeconfig", "",
		"admin kubeconfig of an existing cluster; except with --cluster node, leaves two service accounts in it")
	flags.BoolVar(&options.WithoutFairlead, "without-fairlead", false,
		"run an unmodified Clouddriver without bridge, agents or plugin")
	flags.StringVar(&vault, "vault", "",
		"start an in-memory Vault server (--vault=container runs it in Docker)")
	flags.Lookup("vault").NoOptDefVal = "process"
	flags.BoolVar(&foreground, "foreground", false, "run in the foreground and stop everything on Ctrl-C")
	return command
}

// downPollInterval is how often "up --foreground" checks whether "down" has stopped its environment.
const downPollInterval = 200 * time.Millisecond

// stopOnInterrupt stops env when ctx is done. It returns earlier if "down", which removes env.json last, has run.
func stopOnInterrupt(ctx context.Context, env *testenv.Env) error {
	for {
		select {
		case <-ctx.Done():
			return env.Down(context.WithoutCancel(ctx))
		case <-time.After(downPollInterval):
			if _, err := os.Stat(filepath.Join(env.Dir(), "env.json")); errors.Is(err, os.ErrNotExist) {
				return nil
			}
		}
	}
}

// printEndpoints prints the addresses of the environment's components.
func printEndpoints(out io.Writer, env *testenv.Env) {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	row := func(name, address string) { _, _ = fmt.Fprintf(table, "%s\t%s\n", name, address) }
	for _, clouddriver := range env.Clouddrivers {
		row("Clouddriver "+clouddriver.Version, clouddriver.URL)
	}
	if env.Orca != nil {
		row("Orca "+env.Orca.Version, env.Orca.URL)
	}
	if env.Gate != nil {
		row("Gate "+env.Gate.Version, env.Gate.URL)
	}
	if env.Fiat != nil {
		row("Fiat "+env.Fiat.Version, env.Fiat.URL+" (users and roles in env.json)")
	}
	if env.Front50 != nil {
		row("Front50 "+env.Front50.Version, env.Front50.URL)
	}
	if env.Deck != nil {
		row("Deck", env.Deck.URL+" (add /?user=NAME or /?plugin=off)")
	}
	if env.Vault != nil {
		row("Vault", env.Vault.URL+", "+env.Vault.TLSURL+" (token in "+env.Vault.TokenFile+")")
	}
	if env.Node != nil {
		row("registry", env.Node.Registry+" (has "+env.Clusters[0].Image+")")
	}
	for _, bridge := range env.Bridges {
		row("bridge", bridge.Admin+" (admin), "+bridge.Agents+" (agents)")
	}
	for _, cluster := range env.Clusters {
		var accounts []string
		for _, account := range []string{cluster.Account, cluster.StockAccount} {
			if account != "" {
				accounts = append(accounts, account)
			}
		}
		row("cluster "+cluster.Name, "accounts "+strings.Join(accounts, ", ")+"; KUBECONFIG="+cluster.Kubeconfig)
	}
	row("everything else", filepath.Join(env.Dir(), "env.json"))
	_ = table.Flush()
}

func downCommand(dir *string) *cobra.Command {
	return &cobra.Command{
		Use:   "down --dir DIR",
		Short: "Stop the environment in DIR, keeping its logs and configuration",
		Args:  cobra.NoArgs,
		RunE: func(command *cobra.Command, _ []string) error {
			return testenv.Down(context.WithoutCancel(command.Context()), *dir)
		},
	}
}

func statusCommand(dir *string) *cobra.Command {
	return &cobra.Command{
		Use:   "status --dir DIR",
		Short: "Show the health of each component, and exit with 1 if any is unhealthy",
		Args:  cobra.NoArgs,
		RunE: func(command *cobra.Command, _ []string) error {
			env, err := testenv.Open(*dir)
			if err != nil {
				return err
			}
			parts, err := env.Status(command.Context())
			if err != nil {
				return err
			}
			table := tabwriter.NewWriter(command.OutOrStdout(), 0, 0, 2, ' ', 0)
			_, _ = fmt.Fprintln(table, "PART\tPROCESS\tSTATE\tLOG")
			var unhealthy []string
			for _, part := range parts {
				state := "healthy"
				if part.Problem != "" {
					state = part.Problem
					unhealthy = append(unhealthy, part.Name)
				}
				_, _ = fmt.Fprintf(table, "%s\t%d\t%s\t%s\n", part.Name, part.PID, state, part.Log)
			}
			_ = table.Flush()
			if len(unhealthy) > 0 {
				return errors.New("not healthy: " + strings.Join(unhealthy, ", "))
			}
			return nil
		},
	}
}

func restartCommand(dir *string) *cobra.Command {
	var kill bool
	command := &cobra.Command{
		Use:       "restart --dir DIR " + strings.Join(testenv.Components(), "|") + " [N] [--kill]",
		Short:     "Restart a component and wait until it is healthy (N is its index in env.json)",
		Args:      cobra.RangeArgs(1, 2),
		ValidArgs: testenv.Components(),
		RunE: func(command *cobra.Command, arguments []string) error {
			component, n, err := parseComponent(arguments)
			if err != nil {
				return err
			}
			env, err := testenv.Open(*dir)
			if err != nil {
				return err
			}
			return env.Restart(command.Context(), component, n, kill)
		},
	}
	command.Flags().BoolVar(&kill, "kill", false, "stop the component with SIGKILL")
	return command
}

// parseComponent accepts "agent", "agent 1", and "agent-1", which is the name that the status shows.
func parseComponent(arguments []string) (component string, n int, err error) {
	component, index, hasIndex := strings.Cut(strings.Join(arguments, "-"), "-")
	if !hasIndex {
		return component, 0, nil
	}
	if n, err = strconv.Atoi(index); err != nil {
		return "", 0, fmt.Errorf("invalid index %q: must be 0 or greater", index)
	}
	return component, n, nil
}

func networkCommand(dir *string) *cobra.Command {
	faults := faultnet.Presets()
	names := slices.Sorted(maps.Keys(faults))
	return &cobra.Command{
		Use:       "network --dir DIR " + strings.Join(names, "|") + "|reset",
		Short:     "Inject a network fault between agents and bridges, or show traffic statistics",
		Args:      cobra.MaximumNArgs(1),
		ValidArgs: append(names, "reset"),
		RunE: func(command *cobra.Command, arguments []string) error {
			env, err := testenv.Open(*dir)
			if err != nil {
				return err
			}
			if len(arguments) == 0 {
				state, err := env.NetworkState(command.Context())
				if err != nil {
					return err
				}
				for _, bridge := range slices.Sorted(maps.Keys(state.Open)) {
					_, _ = fmt.Fprintf(command.OutOrStdout(), "%s: %d connections\n", bridge, state.Open[bridge])
				}
				_, _ = fmt.Fprintf(command.OutOrStdout(), "%d connections in total, %d bytes to bridges, %d to agents\n",
					state.Accepted, state.BytesUp, state.BytesDown)
				return nil
			}
			if arguments[0] == "reset" {
				return env.ResetNetwork(command.Context())
			}
			f, ok := faults[arguments[0]]
			if !ok {
				return fmt.Errorf("no fault %q: choose %s or reset", arguments[0], strings.Join(names, ", "))
			}
			return env.SetNetwork(command.Context(), f)
		},
	}
}
