package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"

	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/spf13/cobra"
)

func newConfigCommand(file *string) *cobra.Command {
	parent := &cobra.Command{
		Use:   "config",
		Short: "Validate the agent configuration or print its schema",
		Example: `  # Validate a configuration file
  fairlead-agent config check --config fairlead-agent.yml`,
		Args: cobra.NoArgs,
	}
	parent.AddCommand(&cobra.Command{
		Use:   "check",
		Short: "Validate the agent configuration",
		Long: "Validate the agent configuration and the kubeconfig files of its accounts, without\n" +
			"using the network. The output lists all errors, as well as any settings that have no\n" +
			"effect. For an Armory Scale Agent configuration, the output also lists the settings that\n" +
			"behave differently and the settings that you need to add.\n\n" +
			"The exit code is 0 if the configuration and all accounts are valid. Kubeconfigs in\n" +
			"secret stores are not read, and API servers are not contacted.",
		Example: `  # Validate a configuration file
  fairlead-agent config check --config fairlead-agent.yml

  # Check what changes when you migrate from the Armory Scale Agent
  fairlead-agent config check --config armory-agent.yml`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return runConfigCheck(cmd.OutOrStdout(), *file) },
	})
	parent.AddCommand(&cobra.Command{
		Use: "schema", Short: "Print the JSON Schema of the agent configuration", Args: cobra.NoArgs,
		Example: `  # Save the schema for use in an editor or a CI pipeline
  fairlead-agent config schema > fairlead-agent.schema.json`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			schema, err := config.Schema()
			if err != nil {
				return err
			}
			_, err = fmt.Fprintln(cmd.OutOrStdout(), string(schema))
			return err
		},
	})
	return parent
}

func runConfigCheck(out io.Writer, file string) error {
	settings, identityErr, err := config.Inspect(config.Options{File: file})
	if err != nil {
		return errors.Join(err, identityErr)
	}
	for _, f := range settings.Files {
		fmt.Fprintln(out, "read   ", f)
	}
	fmt.Fprintln(out, "cache  ", settings.Kubernetes.CacheFields, "rows")
	for _, n := range settings.Notes {
		label := "note   "
		if n.Warning {
			label = "warning"
		}
		fmt.Fprintln(out, label, n)
	}
	rejected := settings.Refused
	for _, a := range settings.Accounts {
		notes, err := validateCredentials(a, settings)
		if err != nil {
			rejected = append(rejected, config.Refused{Name: a.Name, Err: err})
		} else {
			fmt.Fprintln(out, "account", a.Name)
		}
		for _, n := range notes {
			fmt.Fprintf(out, "note    account %s: %s\n", a.Name, n)
		}
	}
	for _, r := range rejected {
		fmt.Fprintf(out, "rejected %s\n%v\n", cmp.Or(r.Name, "(unnamed account)"), r.Err)
	}
	printMigrationNotes(out, settings, identityErr, len(rejected) > 0)
	if n := len(rejected); n > 0 {
		err = fmt.Errorf("%d of %d accounts cannot be served", n, len(settings.Refused)+len(settings.Accounts))
	}
	return errors.Join(err, identityErr)
}

// printMigrationNotes prints the behavior that differs from the Armory Scale Agent, and the settings that must be
// added.
func printMigrationNotes(out io.Writer, settings *config.Config, identityErr error, hasRejected bool) {
	if len(settings.Changes) > 0 {
		fmt.Fprintln(out, "\nChanges in behavior (Armory Scale Agent → Fairlead):")
	}
	for _, c := range settings.Changes {
		fmt.Fprintln(out, c)
	}
	toAdd := settings.ToAdd
	if identityErr != nil {
		toAdd = append([]string{identityErr.Error()}, toAdd...)
	}
	if len(toAdd) == 0 {
		// Do not claim that nothing is missing if accounts were rejected. Their errors were printed earlier.
		if !hasRejected {
			fmt.Fprintln(out, "\nNo settings need to be added.")
		}
		return
	}
	fmt.Fprintln(out, "\nSettings to add:")
	for _, text := range toAdd {
		fmt.Fprintln(out, text)
	}
}
