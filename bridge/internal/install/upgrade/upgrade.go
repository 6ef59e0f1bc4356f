// Package upgrade checks how an upgrade to this version would affect an installation, without changing anything.
package upgrade

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/admin/doctor"
	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/versions"
	"github.com/fairlead/fairlead/proto/cats"
	"github.com/fairlead/fairlead/proto/link"
)

// Check inspects a bridge configuration and its database, and returns the findings. It writes nothing.
// environ has the format of os.Environ.
func Check(ctx context.Context, file string, lookupEnv func(string) (string, bool),
	environ []string) ([]doctor.Finding, error) {
	findings := append(checkConfig(file, lookupEnv), checkVariables(environ)...)
	cfg, err := config.LoadDatabase(file, lookupEnv)
	if err != nil {
		skipped := doctor.Finding{Check: "tables", Level: doctor.Skipped,
			Text: "the database, accounts and groups are checked after the configuration is valid"}
		return append(findings, skipped), nil //nolint:nilerr // A finding describes the error.
	}
	s, err := store.Open(store.Options{
		DSN:            cfg.Database.DSN,
		Password:       cfg.Database.Password,
		MaxConnections: cfg.Database.MaxConnections,
		Log:            slog.New(slog.DiscardHandler),
	})
	if err != nil {
		return findings, err
	}
	if err := s.CheckConnection(ctx); err != nil {
		return findings, errors.Join(doctor.AddCertificateFix(err), s.Close())
	}
	databaseFindings, err := checkDatabase(ctx, s, cfg)
	if err != nil {
		err = fmt.Errorf("database %s: %w", s.Address(), err)
	}
	return append(findings, databaseFindings...), errors.Join(err, s.Close())
}

// removedNamesFix is the advice for a setting or a variable that this version does not know.
const removedNamesFix = `if it was renamed, use the name under "Removed names" in CHANGELOG.md`

func checkConfig(file string, lookupEnv func(string) (string, bool)) []doctor.Finding {
	cfg, err := config.Load(file, lookupEnv)
	if err != nil {
		return describeConfigProblems(file, lookupEnv, err)
	}
	valid := doctor.Finding{Check: "configuration", Level: doctor.OK,
		Text: "the configuration is valid for this version"}
	if len(cfg.Notes) > 0 {
		valid.Level, valid.Code = doctor.Warning, reasoncode.Outdated
		valid.Text += ", with warnings: " + strings.Join(cfg.Notes, ". ")
	}
	return []doctor.Finding{valid}
}

// describeConfigProblems returns a finding for each problem of a configuration that has failed to load with err.
func describeConfigProblems(file string, lookupEnv func(string) (string, bool), err error) (findings []doctor.Finding) {
	problems := []error{err}
	if file != "" {
		if found := config.Check(file, lookupEnv).Problems; len(found) > 0 {
			problems = found
		}
	}
	for _, problem := range problems {
		findings = append(findings, doctor.Finding{Check: "configuration", Level: doctor.Fault,
			Code: reasoncode.InvalidConfiguration,
			Text: "this version cannot start with the current configuration: " + problem.Error(),
			Fix:  "correct it before you upgrade (see docs/reference/bridge-configuration.md), and " + removedNamesFix})
	}
	return findings
}

// checkVariables reports the environment variables that look like settings, and that this version ignores.
func checkVariables(environ []string) (findings []doctor.Finding) {
	for _, warning := range config.VariableWarnings(environ) {
		findings = append(findings, doctor.Finding{Check: "configuration", Level: doctor.Warning,
			Code: reasoncode.Outdated, Text: warning, Fix: removedNamesFix})
	}
	return findings
}

func checkDatabase(ctx context.Context, s *store.Store, cfg *config.Config) (findings []doctor.Finding, err error) {
	pending, newer, err := s.PendingMigrations(ctx)
	if err != nil {
		return nil, err
	}
	schema := checkSchema(pending, newer)
	findBlocker, consequence := s.WriteBlocker, "upgraded bridges cannot write their tables"
	if len(pending) > 0 {
		findBlocker, consequence = s.MigrationBlocker, "upgraded bridges cannot migrate the database schema"
	}
	problem, fix, err := findBlocker(ctx)
	if err != nil {
		return nil, err
	}
	if problem != "" {
		schema.Level, schema.Text, schema.Fix = doctor.Fault, consequence+", because "+problem, fix
		schema.Code = reasoncode.Forbidden
	}
	findings = append(findings, schema)
	bridges, err := s.RunningBridges(ctx)
	if err != nil {
		return nil, err
	}
	findings = append(findings, checkBridges(bridges)...)
	agents, err := s.RunningAgents(ctx)
	if err != nil {
		return nil, err
	}
	stored, err := s.Groups(ctx)
	if err != nil && !store.IsNoTable(err) {
		return nil, err
	}
	groups, groupFindings := parseGroups(cfg.Accounts.Groups, stored)
	defaultFindings, err := checkDefaults(ctx, s, cfg, groups, pending)
	return slices.Concat(findings, checkAgents(agents), groupFindings, defaultFindings), err
}

// checkBridges reports the bridges that keep this version from starting, and summarizes all of them.
func checkBridges(bridges []store.RunningProcess) (findings []doctor.Finding) {
	for _, b := range bridges {
		if err := versions.CheckPeer("bridge "+b.Name, b.Version); err != nil {
			findings = append(findings, doctor.Finding{Check: "bridges", Level: doctor.Fault,
				Code: reasoncode.Unsupported, Text: err.Error(), Fix: "upgrade one release at a time"})
		}
	}
	return append(findings, doctor.Finding{Check: "bridges", Level: doctor.OK, Text: summarizeVersions("bridge", bridges)})
}

func checkSchema(pending []string, newer int64) doctor.Finding {
	f := doctor.Finding{Check: "tables", Level: doctor.OK, Text: "the database schema is up to date"}
	switch {
	case newer > 0:
		f.Level, f.Code = doctor.Warning, reasoncode.Outdated
		f.Text = fmt.Sprintf(
			"the database schema (version %d) is newer than this release, but bridges of this release can run on it and ignore the additions", newer)
	case len(pending) > 0:
		f.Text = fmt.Sprintf(
			"the first upgraded bridge will migrate the database schema (%s), and bridges of the previous version keep running during the migration",
			strings.Join(pending, ", "))
	}
	return f
}

// checkAgents reports the agents that bridges of this version would reject, and summarizes the others.
func checkAgents(agents []store.RunningProcess) (findings []doctor.Finding) {
	var supported []store.RunningProcess
	for _, a := range agents {
		if link.CheckAgent(a.Version, link.Capability(a.Capability), link.Oldest) == nil {
			supported = append(supported, a)
			continue
		}
		findings = append(findings, doctor.Finding{
			Check: "agents",
			Level: doctor.Fault,
			Code:  reasoncode.Unsupported,
			Fix:   "upgrade this agent to " + versions.Oldest + " before the bridges",
			Text: fmt.Sprintf("agent %s (version %s) is too old and would be rejected by upgraded bridges",
				a.Name, a.Version),
		})
	}
	text := summarizeVersions("agent", supported)
	if len(supported) > 0 {
		text += fmt.Sprintf(", supported by this version (cache formats %d to %d)", cats.OldestFormat,
			cats.Format)
	}
	return append(findings, doctor.Finding{Check: "agents", Level: doctor.OK, Text: text})
}

// summarizeVersions counts processes by version: "3 agents are running: 2 on version 0.1.0, 1 on version 0.2.0".
func summarizeVersions(noun string, processes []store.RunningProcess) string {
	count, order := make(map[string]int), []string(nil)
	for _, r := range processes {
		if count[r.Version] == 0 {
			order = append(order, r.Version)
		}
		count[r.Version]++
	}
	switch {
	case len(processes) == 0:
		return "no " + noun + "s are running"
	case len(processes) == 1:
		return fmt.Sprintf("1 %s is running version %s", noun, order[0])
	case len(order) == 1:
		return fmt.Sprintf("%d %ss are running version %s", len(processes), noun, order[0])
	}
	parts := make([]string, len(order))
	for i, version := range order {
		parts[i] = fmt.Sprintf("%d on version %s", count[version], version)
	}
	return fmt.Sprintf("%d %ss are running: %s", len(processes), noun, strings.Join(parts, ", "))
}
