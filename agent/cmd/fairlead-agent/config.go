package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"

	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/spf13/cobra"
)

func configCommand(file *string) *cobra.Command {
	parent := &cobra.Command{Use: "config", Short: "Work with the configuration", Args: cobra.NoArgs}
	parent.AddCommand(&cobra.Command{
		Use:   "check",
		Short: "Read the configuration, say what is wrong with it, and exit",
		Long: "Reads the configuration and the kubeconfig files of its accounts as the agent would, without " +
			"talking to anybody, and says\n" +
			"which keys have no effect and what is wrong. For a file of the Armory Scale Agent it says which keys did " +
			"something else there, and\n" +
			"what has to be added. The exit code is 0 when every account can be served, as far as files tell: " +
			"kubeconfigs that are secrets\n" +
			"are not read, and no API server is asked.",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return check(cmd.OutOrStdout(), *file) },
	})
	parent.AddCommand(&cobra.Command{
		Use: "schema", Short: "Print the configuration's JSON Schema, for editors and pipelines", Args: cobra.NoArgs,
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

func check(out io.Writer, file string) error {
	settings, missing, err := config.Examine(config.Options{File: file})
	if err != nil {
		return errors.Join(err, missing)
	}
	for _, f := range settings.Files {
		fmt.Fprintln(out, "read   ", f)
	}
	for _, n := range settings.Notes {
		word := "note   "
		if n.Warning {
			word = "warning"
		}
		fmt.Fprintln(out, word, n)
	}
	refused := settings.Refused
	for _, a := range settings.Accounts {
		notes, err := usable(a, settings)
		if err != nil {
			refused = append(refused, config.Refused{Name: a.Name, Err: err})
		} else {
			fmt.Fprintln(out, "account", a.Name)
		}
		for _, n := range notes {
			fmt.Fprintf(out, "note    account %s: %s\n", a.Name, n)
		}
	}
	for _, r := range refused {
		fmt.Fprintf(out, "refused %s\n%v\n", cmp.Or(r.Name, "an account without a name"), r.Err)
	}
	compare(out, settings, missing, len(refused) > 0)
	if n := len(refused); n > 0 {
		err = fmt.Errorf("%d of %d accounts cannot be served", n, len(settings.Refused)+len(settings.Accounts))
	}
	return errors.Join(err, missing)
}

// compare says what is another thing than in the Armory Scale Agent, and what has to be added.
func compare(out io.Writer, settings *config.Config, missing error, refused bool) {
	if len(settings.Changes) > 0 {
		fmt.Fprintln(out, "\nIn the Armory Scale Agent → now:")
	}
	for _, c := range settings.Changes {
		fmt.Fprintln(out, c)
	}
	add := settings.ToAdd
	if missing != nil {
		add = append([]string{missing.Error()}, add...)
	}
	if len(add) == 0 {
		if !refused { // what a refused account lacks stands above
			fmt.Fprintln(out, "\nNothing has to be added.")
		}
		return
	}
	fmt.Fprintln(out, "\nTo add:")
	for _, text := range add {
		fmt.Fprintln(out, text)
	}
}
