// Package upgradecmd implements "fairlead upgrade", which checks whether an upgrade is safe.
package upgradecmd

import (
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/admin/doctor"
	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	"github.com/fairlead/fairlead/bridge/internal/install/upgrade"
	"github.com/fairlead/fairlead/internal/english"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// NewCommand returns the "upgrade" command.
func NewCommand(o *cmdutil.Options) *cobra.Command {
	var file string
	check := &cobra.Command{
		Use:   "check",
		Short: "Check whether the installation can be upgraded to this version",
		Args:  cmdutil.RangeArgs(0, 0),
		Long: `Check whether the installation can be upgraded to the version of this CLI. The check reports
pending schema migrations, components that are too old, settings that are no longer supported, and
the groups, tokens and accounts that the upgrade affects. It changes nothing, and exits with code 6
if you must fix something before you upgrade.

The check connects directly to the database. Pass the bridge configuration with --config, or set
both FAIRLEAD_DATABASE_DSN and FAIRLEAD_DATABASE_PASSWORD_FILE.`,
		Example: `  # Run the new version's CLI against the current configuration
  fairlead upgrade check --config fairlead-bridge.yml`,
		RunE: func(c *cobra.Command, _ []string) error { return checkUpgrade(o, c, file) },
	}
	check.Flags().StringVar(&file, "config", o.Env.Get("FAIRLEAD_CONFIG"),
		"bridge configuration file (env FAIRLEAD_CONFIG); if unset, only environment variables are used")
	c := &cobra.Command{Use: "upgrade", Short: "Prepare for an upgrade"}
	c.AddCommand(check)
	return c
}

func checkUpgrade(o *cmdutil.Options, c *cobra.Command, file string) error {
	environ := os.Environ() // Env cannot list its variables. The check reads only their names.
	findings, err := upgrade.Check(c.Context(), file, o.Env.Lookup, environ)
	if err != nil {
		return err
	}
	errorCount, response := 0, &adminv1.DiagnoseResponse{}
	for _, f := range findings {
		response.Findings = append(response.Findings, f.ToProto())
		if f.Level == doctor.Fault {
			errorCount++
		}
	}
	err = o.Print(c.OutOrStdout(), response, func(w io.Writer) {
		for i, f := range response.GetFindings() {
			if i > 0 {
				fmt.Fprintln(w)
			}
			output.PrintFinding(w, f, time.Now())
		}
	})
	if err != nil || errorCount == 0 {
		return err
	}
	return cmdutil.NewError(cmdutil.ExitCheckFailed, english.Pluralize(errorCount, "error"))
}
