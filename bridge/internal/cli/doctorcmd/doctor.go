// Package doctorcmd implements "fairlead doctor", which diagnoses an installation.
package doctorcmd

import (
	"context"
	"fmt"
	"io"
	"time"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge"
	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	"github.com/fairlead/fairlead/bridge/internal/doctor"
	"github.com/fairlead/fairlead/internal/textfile"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// asked is what a person gives a doctor.
type asked struct {
	config   string
	profiles []string
	agents   string
	all      bool
}

// NewCommand returns the "doctor" command.
func NewCommand(o *cmdutil.Options) *cobra.Command {
	var a asked
	c := &cobra.Command{
		Use:   "doctor",
		Short: "Check the installation for known problems",
		Args:  cmdutil.RangeArgs(0, 0),
		Long: `Check the installation for known problems and print a fix for each. The checks cover database
privileges, clock skew, Clouddriver's tables and settings, certificates, the plugin, ports, and
agent versions. The exit code is 6 if any check reports an error.

By default, the bridge runs the checks. If the bridge does not start, pass its configuration with
--config to run the checks locally. Pass --profile to also check Clouddriver's settings.

Existing data is never modified. To test database privileges, the command creates and drops a
scratch table. This test runs at most once a minute.`,
		Example: `  # Check a running bridge
  fairlead doctor

  # Also check Clouddriver's settings
  fairlead doctor --profile clouddriver.yml --profile clouddriver-local.yml

  # Diagnose a bridge that does not start
  fairlead doctor --config fairlead-bridge.yml`,
		RunE: func(c *cobra.Command, _ []string) error { return runDoctor(o, c, a) },
	}
	c.Flags().StringVar(&a.config, "config", "", "run the checks locally with this bridge configuration file")
	c.Flags().StringSliceVar(&a.profiles, "profile", nil,
		"Clouddriver profiles to check, in the order that Clouddriver loads them")
	c.Flags().StringVar(&a.agents, "agents-address", "",
		"also test the agent endpoint at HOST:PORT from this machine")
	c.Flags().BoolVar(&a.all, "all", false, "also show passed and skipped checks")
	return c
}

func runDoctor(o *cmdutil.Options, c *cobra.Command, a asked) error {
	profiles, err := readProfiles(a.profiles)
	if err != nil {
		return err
	}
	var found []doctor.Finding
	if a.config != "" {
		found = examineConfig(c.Context(), a.config, profiles)
	} else if found, err = examineBridge(c.Context(), o, a.agents, profiles); err != nil {
		return err
	}
	found = merge(found)
	faults := 0
	response := &adminv1.DiagnoseResponse{}
	for _, f := range found {
		if f.Level == doctor.Fault {
			faults++
		}
		if a.all || f.Level == doctor.Fault || f.Level == doctor.Warning {
			response.Findings = append(response.Findings, &adminv1.Finding{
				Check: f.Check,
				Level: string(f.Level),
				Text:  f.Text,
				Fix:   f.Fix,
			})
		}
	}
	if err := o.Print(c.OutOrStdout(), response,
		func(w io.Writer) { printFindings(w, response.GetFindings(), found) }); err != nil {
		return err
	}
	if faults == 0 {
		return nil
	}
	return cmdutil.NewError(cmdutil.ExitCheckFailed, output.Pluralize(faults, "error"))
}

func printFindings(w io.Writer, shown []*adminv1.Finding, all []doctor.Finding) {
	count := map[doctor.Level]int{}
	for _, f := range all {
		count[f.Level]++
	}
	for i, f := range shown {
		if i > 0 {
			fmt.Fprintln(w)
		}
		output.PrintFinding(w, f, time.Now())
	}
	if len(shown) > 0 {
		fmt.Fprintln(w)
	}
	fmt.Fprintf(w, "%s, %s, %d ok, %d skipped (use --all to show every check).\n",
		output.Pluralize(count[doctor.Fault], "error"), output.Pluralize(count[doctor.Warning], "warning"), count[doctor.OK],
		count[doctor.Skipped])
}

// merge leaves one finding of a check that two have looked at: the one that looked.
func merge(found []doctor.Finding) (merged []doctor.Finding) {
	looked := map[string]bool{}
	for _, f := range found {
		if f.Level != doctor.Skipped {
			looked[f.Check] = true
		}
	}
	said := map[doctor.Finding]bool{}
	for _, f := range found {
		if f.Level == doctor.Skipped && looked[f.Check] || said[f] {
			continue
		}
		said[f] = true
		merged = append(merged, f)
	}
	doctor.Sort(merged)
	return merged
}

func readProfiles(files []string) (profiles []doctor.Profile, err error) {
	for _, file := range files {
		content, err := textfile.Read(file)
		if err != nil {
			return nil, cmdutil.UsageErrorf("--profile: %v", err)
		}
		p, err := doctor.ReadProfile(file, content)
		if err != nil {
			return nil, cmdutil.UsageErrorf("--profile: %v", err)
		}
		profiles = append(profiles, p)
	}
	return profiles, nil
}

// examineConfig looks at a bridge that does not start.
func examineConfig(ctx context.Context, file string, profiles []doctor.Profile) []doctor.Finding {
	cfg, err := bridge.LoadConfig(file)
	if err != nil {
		return []doctor.Finding{{
			Check: "configuration",
			Level: doctor.Fault,
			Text:  err.Error(),
			Fix:   "correct the file; run \"fairlead-bridge config keys\" to list all settings, or see docs/bridge-configuration.md",
		}}
	}
	return append([]doctor.Finding{{
		Check: "configuration",
		Level: doctor.OK,
		Text:  "the configuration is valid",
	}}, bridge.Examine(ctx, cfg, profiles)...)
}

// examineBridge asks a bridge that runs, and looks at what only this host sees.
func examineBridge(ctx context.Context, o *cmdutil.Options, address string,
	profiles []doctor.Profile) ([]doctor.Finding, error) {
	client, err := o.Client()
	if err != nil {
		return nil, err
	}
	// Finding the bridge must not count as uncertainty of its clock.
	if err := o.FindBridge(ctx); err != nil {
		return nil, err
	}
	before := time.Now()
	response, err := client.Diagnose(ctx, connect.NewRequest(&adminv1.DiagnoseRequest{}))
	if err != nil {
		return nil, err
	}
	// The bridge reads its clock when it has done all else, so what the answer took on its way is all that is not
	// known; to be on the safe side it counts as if the whole call had been that.
	took := time.Since(before)
	ahead := time.Until(response.Msg.GetNow().AsTime())
	here := &doctor.Target{
		Profiles: profiles,
		Now:      time.Now(),
		Clocks: []doctor.Clock{{
			Description: o.BridgeName(),
			Offset:      ahead,
			Uncertainty: took,
		}},
	}
	// The address that the bridge knows is often one of its cluster, which says nothing here.
	if address != "" {
		here.Dial = &doctor.Endpoint{Address: address, Pin: response.Msg.GetCaPin()}
	}
	found := doctor.Run(ctx, here)
	for _, f := range response.Msg.GetFindings() {
		found = append(found, doctor.Finding{
			Check: f.GetCheck(),
			Level: doctor.Level(f.GetLevel()),
			Text:  f.GetText(),
			Fix:   f.GetFix(),
		})
	}
	return found, nil
}
