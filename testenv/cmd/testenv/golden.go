package main

import (
	"path/filepath"
	"strings"

	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/golden"
	"github.com/spf13/cobra"
)

func goldenCommand() *cobra.Command {
	var generation golden.GenerateOptions
	command := &cobra.Command{
		Use:   "golden",
		Short: "Record the golden files for proto/cats from real Clouddrivers",
		Args:  cobra.NoArgs,
		RunE: func(command *cobra.Command, _ []string) error {
			generation.Progress = command.ErrOrStderr()
			return golden.Generate(command.Context(), generation)
		},
	}
	flags := command.Flags()
	flags.StringVar(&generation.Directory, "out", filepath.Join("proto", "cats", "testdata", "golden"),
		"directory of the records")
	flags.StringSliceVar(&generation.Versions, "clouddriver", testenv.Versions(),
		"versions of Clouddriver, of "+strings.Join(testenv.Versions(), ", "))
	return command
}

func goldenHealthCommand() *cobra.Command {
	var generation golden.GenerateOptions
	command := &cobra.Command{
		Use:   "golden-health",
		Short: "Record the results of Clouddriver's status handlers for the tests of internal/health",
		Args:  cobra.NoArgs,
		RunE: func(command *cobra.Command, _ []string) error {
			generation.Progress = command.ErrOrStderr()
			return golden.GenerateHealth(command.Context(), generation)
		},
	}
	flags := command.Flags()
	flags.StringVar(&generation.Directory, "dir", filepath.Join("internal", "health", "testdata"),
		"directory that contains corpus.yaml and golden/")
	flags.StringSliceVar(&generation.Versions, "clouddriver", testenv.Versions(), "Clouddriver versions to record")
	return command
}
