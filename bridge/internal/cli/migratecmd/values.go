package migratecmd

import (
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/install/armory/helmvalues"
	"github.com/fairlead/fairlead/internal/textfile"
)

const migrateValuesHelp = `Convert the Helm values of the Armory Scale Agent (chart agent-k8s-full) to values for the
fairlead-agent chart. Pass - as FILE to read standard input. This command runs offline.

Comments in the output list the values that you must add and the values that have no equivalent.
Values that need a decision are also reported on standard error. If you installed the Armory chart
with --set-file agentyml=FILE, the output of "helm get values" already includes that file.`

// migrateValuesCommand returns the "migrate values" command.
func migrateValuesCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "values FILE",
		Short: "Convert Armory Scale Agent Helm values for the fairlead-agent chart",
		Long:  migrateValuesHelp,
		Example: `  # Convert the values of an installed release
  helm get values armory-agent -n spinnaker -o yaml | fairlead migrate values - >values.yaml`,
		Args: cmdutil.RangeArgs(1, 1),
		RunE: func(c *cobra.Command, files []string) error {
			content, err := readValues(c.InOrStdin(), files[0])
			if err != nil {
				return cmdutil.NewError(cmdutil.ExitUsage, err.Error())
			}
			converted, problems, err := helmvalues.Convert(files[0], content)
			if err != nil {
				return cmdutil.NewError(cmdutil.ExitUsage, err.Error())
			}
			for _, problem := range problems {
				fmt.Fprintln(c.ErrOrStderr(), problem)
			}
			_, err = c.OutOrStdout().Write(converted)
			return err
		},
	}
}

// readValues reads a file, or standard input if file is "-". It leaves the text encoding of standard input unchanged,
// because the YAML parser converts the encoding.
func readValues(stdin io.Reader, file string) ([]byte, error) {
	if file != "-" {
		return textfile.ReadFile(file)
	}
	const maxBytes = 16 << 20 // This exceeds the size of any Helm release.
	content, err := io.ReadAll(io.LimitReader(stdin, maxBytes+1))
	if len(content) > maxBytes {
		return nil, errors.New("standard input exceeds the 16 MiB limit for Helm values")
	}
	return content, err
}
