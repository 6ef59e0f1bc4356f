// Package doctorcmd implements "fairlead doctor", which diagnoses an installation.
package doctorcmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge"
	"github.com/fairlead/fairlead/bridge/internal/admin/doctor"
	"github.com/fairlead/fairlead/bridge/internal/base/dsn"
	"github.com/fairlead/fairlead/bridge/internal/base/problem"
	"github.com/fairlead/fairlead/bridge/internal/base/profile"
	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/internal/english"
	"github.com/fairlead/fairlead/internal/reasoncode"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// doctorFlags are the flags of "doctor".
type doctorFlags struct {
	configFile    string
	profileFiles  cmdutil.PathList
	agentsAddress string
	showAll       bool
}

// NewCommand returns the "doctor" command.
func NewCommand(o *cmdutil.Options) *cobra.Command {
	var flags doctorFlags
	c := &cobra.Command{
		Use:   "doctor",
		Short: `Run slower checks in addition to those of "fairlead status"`,
		Args:  cmdutil.RangeArgs(0, 0),
		Long: `Show the problems that "fairlead status" lists, and run slower checks in addition. Start with
"fairlead status".

The checks cover database privileges, clock skew, Clouddriver's tables and settings, certificates,
the plugin, ports, and agent versions. The output has a fix for each problem, and also shows the
cache mode. The exit code is 6 if any check reports an error.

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
		RunE: func(c *cobra.Command, _ []string) error { return runDoctor(o, c, flags) },
	}
	c.Flags().StringVar(&flags.configFile, "config", "", "run the checks locally with this bridge configuration file")
	c.Flags().Var(&flags.profileFiles, "profile",
		"Clouddriver profile, SpinnakerService file, or Halyard directory to check (repeatable, in load order)")
	c.Flags().StringVar(&flags.agentsAddress, "agent-address", "",
		"also test the agent endpoint at HOST:PORT from this machine")
	c.Flags().BoolVar(&flags.showAll, "all", false, "also show passed and skipped checks")
	return c
}

func runDoctor(o *cmdutil.Options, c *cobra.Command, flags doctorFlags) error {
	profiles, err := readProfiles(flags.profileFiles)
	if err != nil {
		return err
	}
	var findings []doctor.Finding
	response := &adminv1.DiagnoseResponse{}
	if flags.configFile != "" {
		findings, response.CacheMode = checkOffline(c.Context(), o, flags.configFile, profiles)
	} else if findings, response.CacheMode, err = checkBridge(c.Context(), o, flags.agentsAddress,
		profiles); err != nil {
		return err
	}
	findings = mergeFindings(findings)
	errorCount := 0
	for _, f := range findings {
		if f.Level == doctor.Fault {
			errorCount++
		}
		if flags.showAll || f.Level == doctor.Fault || f.Level == doctor.Warning {
			response.Findings = append(response.Findings, f.ToProto())
		}
	}
	if err := o.Print(c.OutOrStdout(), response,
		func(w io.Writer) { printFindings(w, response, findings, flags.showAll) }); err != nil {
		return err
	}
	if errorCount == 0 {
		return nil
	}
	return cmdutil.NewError(cmdutil.ExitCheckFailed, english.Pluralize(errorCount, "error"))
}

func printFindings(w io.Writer, response *adminv1.DiagnoseResponse, all []doctor.Finding, showAll bool) {
	visible, count := response.GetFindings(), map[doctor.Level]int{}
	for _, f := range all {
		count[f.Level]++
	}
	for i, f := range visible {
		if i > 0 {
			fmt.Fprintln(w)
		}
		output.PrintFinding(w, f, time.Now())
	}
	if len(visible) > 0 {
		fmt.Fprintln(w)
	}
	if mode := response.GetCacheMode(); mode == config.CacheModePolling {
		output.PrintRow(w, "mode", "polling: "+doctor.PollingLimits)
		fmt.Fprintln(w)
	} else if mode != "" {
		output.PrintRow(w, "mode", mode+": agents watch their clusters, and bridges write Clouddriver's SQL cache")
		fmt.Fprintln(w)
	}
	hint := " (use --all to show every check)"
	if showAll {
		hint = ""
	}
	fmt.Fprintf(w, "%s, %s, %d ok, %d skipped%s.\n",
		english.Pluralize(count[doctor.Fault], "error"), english.Pluralize(count[doctor.Warning], "warning"), count[doctor.OK],
		count[doctor.Skipped], hint)
}

// mergeFindings removes duplicates from the combined findings of the CLI and the bridge. It also drops a "skipped"
// finding if either the CLI or the bridge ran that check. If both skipped a check, it keeps the CLI's reason, which
// comes first, unless that reason is that the check needs a bridge.
func mergeFindings(findings []doctor.Finding) (merged []doctor.Finding) {
	ran, skipReasons := map[string]bool{}, map[string]doctor.Finding{}
	for _, f := range findings {
		if f.Level != doctor.Skipped {
			ran[f.Check] = true
		} else if first, found := skipReasons[f.Check]; !found || first.Code == reasoncode.BridgeRequired {
			skipReasons[f.Check] = f
		}
	}
	seen := map[problem.Finding]bool{}
	for _, f := range findings {
		key := f
		key.Code = "" // The API gives a code to a finding that has none here.
		if f.Level == doctor.Skipped && (ran[f.Check] || f.Text != skipReasons[f.Check].Text) || seen[key] {
			continue
		}
		seen[key] = true
		merged = append(merged, f)
	}
	doctor.SortBySeverity(merged)
	return merged
}

func readProfiles(paths []string) (profiles []doctor.Profile, err error) {
	for _, path := range paths {
		files, err := profile.ReadFiles(path)
		if err != nil {
			return nil, cmdutil.UsageErrorf("--profile: %v", err)
		}
		for _, file := range files {
			if file.IsImplicit && profile.IsForSecondaryService(filepath.Base(file.Path)) {
				continue
			}
			p, err := doctor.ReadProfile(file.Path, file.Content)
			if err != nil {
				return nil, cmdutil.UsageErrorf("--profile: %v", err)
			}
			profiles = append(profiles, p)
		}
	}
	// An empty overlay is normal, but without any settings every finding would be false.
	if len(paths) > 0 && !slices.ContainsFunc(profiles, func(p doctor.Profile) bool { return !p.IsEmpty() }) {
		return nil, cmdutil.UsageErrorf("--profile: no Clouddriver settings found in %s", strings.Join(paths, ", "))
	}
	return profiles, nil
}

// checkOffline runs the checks locally, for a bridge that does not start.
func checkOffline(ctx context.Context, o *cmdutil.Options, file string,
	profiles []doctor.Profile) (_ []doctor.Finding, cacheMode string) {
	cfg, err := config.Load(file, o.Env.Lookup)
	if err != nil {
		return []doctor.Finding{{
			Check:   "configuration",
			Level:   doctor.Fault,
			Code:    reasoncode.InvalidConfiguration,
			Text:    err.Error(),
			Fix:     "correct the file (see docs/reference/bridge-configuration.md)",
			Command: "fairlead-bridge config keys",
		}}, ""
	}
	return append([]doctor.Finding{{
		Check: "configuration",
		Level: doctor.OK,
		Text:  "the configuration is valid",
	}}, bridge.DiagnoseOffline(ctx, cfg, profiles)...), cfg.Cache.Mode
}

// checkBridge fetches the findings of a running bridge and adds the checks that must run on this host.
func checkBridge(ctx context.Context, o *cmdutil.Options, address string,
	profiles []doctor.Profile) (_ []doctor.Finding, cacheMode string, err error) {
	client, err := o.Client()
	if err != nil {
		return nil, "", err
	}
	// Connect first, so that discovery time does not add to the uncertainty of the clock check.
	if err := o.ConnectToBridgePod(ctx); err != nil {
		return nil, "", err
	}
	start := time.Now()
	response, err := client.Diagnose(ctx, &adminv1.DiagnoseRequest{})
	if err != nil {
		return nil, "", err
	}
	// The bridge reads its clock just before it responds, so the measured offset is wrong by the transit time of the
	// response. Use the duration of the whole call as an upper bound for that error.
	elapsed := time.Since(start)
	offset := time.Until(response.GetNow().AsTime())
	database := response.GetDatabase()
	local := &doctor.Target{
		CacheMode: cmp.Or(response.GetCacheMode(), config.CacheModeSQL),
		DatabaseLocation: dsn.Location{Product: database.GetProduct(), Address: database.GetAddress(),
			Database: database.GetName(), Schema: database.GetSchema()},
		Profiles: profiles,
		Now:      time.Now(),
		RemoteClocks: []doctor.RemoteClock{{
			Description: o.DescribeBridge(),
			Offset:      offset,
			Uncertainty: elapsed,
		}},
	}
	// Test the agent endpoint only if --agent-address is set. The address that the bridge advertises is often
	// reachable only inside its cluster.
	if address != "" {
		local.AgentEndpoint = &doctor.Endpoint{Address: address, CAPin: response.GetCaPin()}
	}
	var reported []doctor.Finding
	for _, f := range response.GetFindings() {
		reported = append(reported, problem.FromProto(f))
	}
	return doctor.Merge(doctor.Run(ctx, local), reported), local.CacheMode, nil
}
