package main

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/internal/build"
	"github.com/spf13/cobra"
)

func prepareCommand() *cobra.Command {
	var only []string
	command := &cobra.Command{
		Use:   "prepare",
		Short: "Build and download all dependencies ahead of time",
		Args:  cobra.NoArgs,
		RunE: func(command *cobra.Command, _ []string) error {
			return testenv.Prepare(command.Context(), command.ErrOrStderr(), only...)
		},
	}
	command.Flags().StringSliceVar(&only, "only", nil, "only these parts")
	return command
}

func archiveCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "archive",
		Short: "Create a Java class archive for each Clouddriver to speed up its startup",
		Args:  cobra.NoArgs,
		RunE: func(command *cobra.Command, _ []string) error {
			for _, release := range testenv.Versions() {
				err := testenv.ArchiveClasses(command.Context(), release)
				var missing *build.MissingError
				if errors.As(err, &missing) {
					continue // tests report the missing release
				}
				if err != nil {
					return err
				}
			}
			return nil
		},
	}
}

func toolsCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "tools",
		Short: "Print the directory of the pinned development tools, building them if necessary",
		Args:  cobra.NoArgs,
		RunE: func(command *cobra.Command, _ []string) error {
			cache, err := build.Open()
			if err != nil {
				return err
			}
			cache.OnProgress = newProgressPrinter(command.ErrOrStderr())
			directory, err := cache.Tools(command.Context())
			if err != nil {
				return err
			}
			_, err = fmt.Fprintln(command.OutOrStdout(), directory)
			return err
		},
	}
}

// newProgressPrinter returns a function that prints progress messages with the elapsed time.
func newProgressPrinter(out io.Writer) func(string) {
	started := time.Now()
	return func(text string) {
		_, _ = fmt.Fprintf(out, "%6.1fs  %s\n", time.Since(started).Seconds(), text)
	}
}
