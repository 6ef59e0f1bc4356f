// Package configcmd implements "fairlead config", which validates configuration files.
package configcmd

import (
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/base/profile"
	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/bridge/internal/install/armory/settings"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// NewCommand returns the "config" command.
func NewCommand(o *cmdutil.Options) *cobra.Command {
	parent := &cobra.Command{Use: "config", Short: "Validate configuration files"}
	var bridgeFile string
	check := &cobra.Command{
		Use:   "check [PROFILE...]",
		Short: "Validate a bridge configuration or the Armory settings in Clouddriver profiles",
		Long: `Check the Armory Scale Agent plugin settings (kubesvc and armory.kubesvc) in Clouddriver profiles,
a SpinnakerService manifest, or Halyard's directory. Each setting is reported as moved, obsolete,
unsupported, or unknown.
For Armory's custom resource status settings, the command prints the equivalent health rules.
With --bridge-config, the command also validates a bridge configuration.

This command runs offline. It exits with code 6 if a setting is unsupported, unknown, or invalid.
To validate an agent configuration, run "fairlead-agent config check".`,
		Example: `  # Validate a bridge configuration
  fairlead config check --bridge-config fairlead-bridge.yml

  # Show the Fairlead equivalent of each Armory plugin setting
  fairlead config check clouddriver-local.yml`,
		Args: func(_ *cobra.Command, files []string) error {
			if len(files) == 0 && bridgeFile == "" {
				return fmt.Errorf("no file to check: specify Clouddriver profiles or --bridge-config fairlead-bridge.yml")
			}
			return nil
		},
		RunE: func(c *cobra.Command, files []string) error { return checkConfig(o, c, bridgeFile, files) },
	}
	check.Flags().StringVar(&bridgeFile, "bridge-config", "", "bridge configuration file to validate")
	parent.AddCommand(check)
	return parent
}

func checkConfig(o *cmdutil.Options, c *cobra.Command, bridgeFile string, files []string) error {
	response := &adminv1.DiagnoseResponse{}
	problems, cleanFiles := 0, []string{}
	// healthRules holds multiline findings, which the text output prints below the table.
	var healthRules []*adminv1.Finding
	add := func(location, level, text string) {
		response.Findings = append(response.Findings, &adminv1.Finding{Check: location, Level: level, Text: text})
	}
	var result config.CheckResult
	if bridgeFile != "" {
		result = config.Check(bridgeFile, o.Env.Lookup)
		problems += len(result.Problems)
		for _, problem := range result.Problems {
			add(bridgeFile, "wrong", problem.Error())
		}
		for _, warning := range result.Warnings {
			add(bridgeFile, "doubtful", warning)
		}
		if len(result.Problems)+len(result.Warnings) == 0 {
			cleanFiles = append(cleanFiles, bridgeFile+"\tok")
		}
		if len(result.MissingVariables) > 0 {
			add(bridgeFile, "note", "the bridge container must set "+strings.Join(result.MissingVariables, ", ")+
				" (the provided manifests already do)")
		}
	}
	var profiles []profile.File
	for _, path := range files {
		if hint := WrongFileTypeHint(path); hint != "" {
			return cmdutil.NewError(cmdutil.ExitUsage, path+hint)
		}
		read, err := profile.ReadFiles(path)
		if err != nil {
			return cmdutil.NewError(cmdutil.ExitUsage, err.Error())
		}
		profiles = append(profiles, read...)
	}
	for _, p := range profiles {
		file, content := p.Path, p.Content
		found, err := settings.Check(file, content)
		if err != nil {
			return err
		}
		if len(found) == 0 {
			cleanFiles = append(cleanFiles, file+"\tno Armory Scale Agent plugin settings found; "+
				"to validate a bridge configuration, use --bridge-config")
		}
		for _, s := range found {
			s = s.RequireEquivalent(result.DisablesDynamicAccounts)
			if s.Status == settings.Unsupported || s.Status == settings.Unknown {
				problems++
			}
			add(fmt.Sprintf("%s:%d %s", file, s.Line, s.Path), string(s.Status), s.Advice)
		}
		rules, err := settings.HealthRules(file, content)
		if err != nil {
			return err
		}
		if rules != "" {
			healthRules = append(healthRules, &adminv1.Finding{Check: file + " health.rules", Level: "note",
				Text: rules})
		}
	}
	rows := response.GetFindings()
	response.Findings = append(response.Findings, healthRules...)
	err := o.Print(c.OutOrStdout(), response, func(w io.Writer) {
		for _, line := range cleanFiles {
			fmt.Fprintln(w, line)
		}
		for _, f := range rows {
			output.PrintRow(w, f.GetCheck(), FindingLevelLabel(f.GetLevel()), f.GetText())
		}
		for _, f := range healthRules {
			fmt.Fprintf(w, "\n# %s: add this section to the bridge configuration.\n"+
				"# Unlike Armory's plugin, the rules always wait for the stable state and do not compare replica counts.\n%s",
				f.GetCheck(), f.GetText())
		}
	})
	switch {
	case err != nil || problems == 0:
		return err
	case problems == 1:
		return cmdutil.NewError(cmdutil.ExitCheckFailed, "1 setting is unsupported, unknown, or invalid")
	}
	return cmdutil.NewError(cmdutil.ExitCheckFailed, fmt.Sprintf("%d settings are unsupported, unknown, or invalid", problems))
}

// FindingLevelLabel returns the table text for the level of a configuration finding. JSON output keeps the original
// value for compatibility.
func FindingLevelLabel(level string) string {
	switch level {
	case "wrong":
		return "error"
	case "doubtful":
		return "warning"
	case string(settings.Unsupported):
		return "unsupported"
	}
	return level
}

// WrongFileTypeHint returns a hint if the file name suggests an agent or bridge configuration instead of a Clouddriver
// profile. Otherwise, it returns "". Without the hint, such a file would pass the check unnoticed, because it contains
// no Armory plugin settings.
func WrongFileTypeHint(file string) string {
	switch name := filepath.Base(file); {
	case strings.HasPrefix(name, "armory-agent"), strings.HasPrefix(name, "fairlead-agent"),
		strings.HasPrefix(name, "kubesvc"):
		return " is an agent configuration; check it with `fairlead-agent config check --config " + file + "`"
	case strings.HasPrefix(name, "fairlead-bridge"):
		return " is a bridge configuration; check it with `fairlead config check --bridge-config " + file + "`"
	}
	return ""
}
