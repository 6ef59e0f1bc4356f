// Command fairlead-bridge is the sidecar of Clouddriver that agents connect to.
//
// When it is called as fairlead, it runs the CLI. The two share most of their code, so the bridge's image contains one
// program with both names.
package main

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge"
	"github.com/fairlead/fairlead/bridge/internal/admin/sidecar"
	"github.com/fairlead/fairlead/bridge/internal/cli"
	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/internal/container"
	"github.com/fairlead/fairlead/internal/shell"
	"github.com/fairlead/fairlead/proto/logs"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	defer stop()
	if filepath.Base(os.Args[0]) == "fairlead" {
		os.Exit(cli.Run(ctx))
	}
	context.AfterFunc(ctx, stop) // Restore default signal handling, so that a second signal exits.
	if err := newRootCommand().ExecuteContext(ctx); err != nil {
		fmt.Fprintf(os.Stderr, "fairlead-bridge: %s\n",
			strings.ReplaceAll(logs.EscapeControlCharacters(err.Error()), "\n", "\n                 "))
		os.Exit(1)
	}
}

func newRootCommand() *cobra.Command {
	var file string
	var isSupervised bool
	root := &cobra.Command{
		Use:   "fairlead-bridge",
		Short: "Run the bridge that connects Clouddriver to Fairlead agents",
		Long: `Run the bridge that connects Clouddriver to Fairlead agents.

The bridge writes cluster resources to Clouddriver's cache and routes operations to agents.
Environment variables override settings in the configuration file.

In Clouddriver's pod, the command restarts a failed bridge instead of exiting, so that the pod stays ready.`,
		Example: `  # Start the bridge
  fairlead-bridge --config fairlead-bridge.yml

  # Override a setting with an environment variable
  FAIRLEAD_LOG_LEVEL=debug fairlead-bridge --config fairlead-bridge.yml`,
		Version:       bridge.Version(),
		Args:          cobra.NoArgs,
		SilenceUsage:  true,
		SilenceErrors: true,
		RunE: func(c *cobra.Command, _ []string) error {
			if isSupervised {
				return runSupervised(c.Context(), file, c.OutOrStdout(), c.ErrOrStderr())
			}
			if cfg := config.LoadPartial(file, os.LookupEnv); cfg.IsSidecar {
				return supervise(c.Context(), cfg, c.ErrOrStderr())
			}
			return run(c.Context(), file, c.ErrOrStderr())
		},
	}
	root.Flags().BoolVar(&isSupervised, supervisedFlag, false, "run as the child process of a sidecar's supervisor")
	root.Flags().Lookup(supervisedFlag).Hidden = true
	root.PersistentFlags().StringVar(&file, "config", os.Getenv("FAIRLEAD_CONFIG"),
		"path to the bridge configuration (env FAIRLEAD_CONFIG); if unset, only environment variables are used")

	configCommand := &cobra.Command{
		Use:   "config",
		Short: "Validate the bridge configuration and list its settings",
		Example: `  fairlead-bridge config check --config fairlead-bridge.yml
  fairlead-bridge config keys`,
	}
	configCommand.AddCommand(
		&cobra.Command{
			Use:     "check",
			Short:   "Validate the bridge configuration without starting the bridge",
			Example: `  fairlead-bridge config check --config fairlead-bridge.yml`,
			Args:    cobra.NoArgs,
			RunE: func(c *cobra.Command, _ []string) error {
				printVariableWarnings(c.ErrOrStderr())
				if _, err := bridge.LoadConfig(file); err != nil {
					return err
				}
				_, err := fmt.Fprintln(c.OutOrStdout(), "The configuration is valid.")
				return err
			},
		},
		&cobra.Command{
			Use:   "keys",
			Short: "List all settings with their environment variables and defaults",
			Example: `  # List the database settings
  fairlead-bridge config keys | grep ^database`,
			Args: cobra.NoArgs,
			RunE: func(c *cobra.Command, _ []string) error { return printKeys(c.OutOrStdout()) },
		})

	key := &cobra.Command{
		Use:   "key",
		Short: "Manage the encryption key for secrets in the database",
		Example: `  # Create the key for a new installation
  fairlead-bridge key create bridge.key

  # Rotate the key. Copy the file to every bridge after each change.
  fairlead-bridge key add bridge.key
  fairlead key rotate --key-file bridge.key
  fairlead-bridge key drop bridge.key --yes`,
	}
	key.AddCommand(&cobra.Command{
		Use:     "create FILE",
		Short:   "Create an encryption key file",
		Long:    `Create an encryption key file. An existing file is never overwritten.`,
		Example: `  fairlead-bridge key create bridge.key`,
		Args:    cobra.ExactArgs(1),
		RunE:    func(_ *cobra.Command, args []string) error { return bridge.CreateKey(args[0]) },
	})
	key.AddCommand(
		&cobra.Command{
			Use:   "add FILE",
			Short: "Add a new encryption key to a key file",
			Long: `Add a new encryption key to a key file.

Bridges encrypt with the newest key and can still decrypt with the older keys.`,
			Example: `  fairlead-bridge key add bridge.key`,
			Args:    cobra.ExactArgs(1),
			RunE: func(c *cobra.Command, args []string) error {
				id, err := bridge.AddKey(args[0])
				if err != nil {
					return err
				}
				_, err = fmt.Fprintf(c.OutOrStdout(),
					"Added key %s. Copy the updated file to every bridge, then run "+
						"\"fairlead key rotate --key-file %s\" to re-encrypt all secrets.\n", id, shell.Quote(args[0]))
				return err
			},
		},
		// This command must print any file, not only key files, because the CLI also uses it to read the admin token
		// (discovery.ReadFileCommand).
		&cobra.Command{
			Use:   "show FILE",
			Short: "Print the encryption keys in a key file",
			Long: `Print the encryption keys in a key file. The output is secret.

Use this command to back up the keys from a container that has no shell.`,
			Example: `  # Back up the key file
  (umask 077; fairlead-bridge key show bridge.key > backup.key)`,
			Args: cobra.ExactArgs(1),
			RunE: func(c *cobra.Command, args []string) error {
				content, err := os.ReadFile(args[0])
				if err != nil {
					return err
				}
				_, err = c.OutOrStdout().Write(content)
				return err
			},
		},
		newKeyDropCommand())
	root.AddCommand(configCommand, key)
	return root
}

func newKeyDropCommand() *cobra.Command {
	var confirmed bool
	drop := &cobra.Command{
		Use:   "drop FILE",
		Short: "Remove all but the newest key from a key file",
		Long: `Remove all but the newest key from a key file.

Run "fairlead key rotate --key-file FILE" first to re-encrypt all secrets with the newest key.
Keep a copy of the original file, because older database backups require the older keys.`,
		Example: `  fairlead-bridge key drop bridge.key --yes`,
		Args:    cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			if !confirmed {
				return fmt.Errorf("dropping the older keys from %s makes any secrets still encrypted with them unreadable; "+
					`run "fairlead key rotate --key-file %s" first, save a copy of the file so that you can `+
					"restore older backups, and then rerun with --yes", args[0], shell.Quote(args[0]))
			}
			dropped, err := bridge.DropKeys(args[0])
			if err != nil {
				return err
			}
			_, err = fmt.Fprintf(c.OutOrStdout(), "Removed keys: %s\n", strings.Join(dropped, ", "))
			return err
		},
	}
	drop.Flags().BoolVar(&confirmed, "yes", false, "confirm that the older keys should be removed")
	return drop
}

// supervisedFlag marks the bridge process that a supervisor has started.
const supervisedFlag = "supervised"

// supervise runs the bridge as a child process, so that its failures do not end the sidecar's container.
func supervise(ctx context.Context, cfg *config.Config, stderr io.Writer) error {
	program, err := os.Executable()
	if err != nil {
		return err
	}
	supervisor := sidecar.Supervisor{
		Command:       []string{program, "--" + supervisedFlag, "--config=" + cfg.File},
		LoadConfig:    func() *config.Config { return config.LoadPartial(cfg.File, os.LookupEnv) },
		ProbeInterval: sidecar.ProbeInterval,
		Version:       bridge.Version(),
		Stderr:        stderr,
		Log:           bridge.NewLog(cfg, stderr),
	}
	return supervisor.Run(ctx)
}

// runSupervised is like run, but also writes its error to stdout, from which the supervisor reads it.
func runSupervised(ctx context.Context, file string, stdout, stderr io.Writer) error {
	err := run(ctx, file, stderr)
	if err != nil {
		fmt.Fprint(stdout, err)
	}
	return err
}

func run(ctx context.Context, file string, stderr io.Writer) error {
	container.SetMemoryLimit()
	cfg, err := bridge.LoadConfig(file)
	if err != nil {
		printVariableWarnings(stderr) // A misspelled variable can be the reason that a required setting is missing.
		return err
	}
	log := bridge.NewLog(cfg, stderr)
	slog.SetDefault(log)
	if cfg.Absent() {
		log.Warn("configuration file not found; using environment variables only, and loading policies once the file exists",
			"file", cfg.File)
	}
	for _, note := range cfg.Notes {
		log.Warn("configuration uses a deprecated setting", "key", note)
	}
	for _, warning := range config.VariableWarnings(os.Environ()) {
		log.Warn("possible typo in the configuration", "detail", warning)
	}
	b, err := bridge.New(cfg, bridge.Version(), log)
	if err != nil {
		return err
	}
	signalCtx, stop := context.WithCancel(context.WithoutCancel(ctx))
	var wg sync.WaitGroup
	wg.Go(func() { logs.FollowSignal(signalCtx, log) })
	defer wg.Wait()
	defer stop()
	return b.Run(b.SidecarContext(ctx))
}

func printVariableWarnings(stderr io.Writer) {
	for _, warning := range config.VariableWarnings(os.Environ()) {
		fmt.Fprintln(stderr, "Warning:", logs.EscapeControlCharacters(warning))
	}
}

func printKeys(out io.Writer) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "SETTING\tVARIABLE\tDEFAULT\tTYPE")
	for _, k := range bridge.ConfigKeys() {
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", k.Path, k.Environment(), k.Default, k.Kind())
	}
	return w.Flush()
}
