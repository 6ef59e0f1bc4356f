package plugin

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/problem"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/truncate"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

// The names of the checks in Problems.
const (
	accountsCheck      = "clouddriver-accounts"
	authorizationCheck = "clouddriver-authorization"
	settingsCheck      = "plugin-settings"
)

const maxReportingProcesses, maxFindingsPerCheck = 16, 10

// problemTracker keeps the latest problems of each Clouddriver process, because several can share a bridge.
type problemTracker struct {
	mu      sync.Mutex
	reports map[string]problemReport
}

type problemReport struct {
	findings  []problem.Finding
	expiresAt time.Time
}

func (t *problemTracker) record(c *clouddriverv1.SelfCheck, now time.Time) {
	findings := slices.Concat(accountFindings(c), fiatFindings(c), settingFindings(c))
	for i := range findings {
		findings[i].Text = truncate.Bytes(findings[i].Text, maxSelfCheckTextBytes)
	}
	process := truncate.Bytes(c.GetProcess(), maxReplicaBytes)
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.reports == nil {
		t.reports = map[string]problemReport{}
	}
	maps.DeleteFunc(t.reports, func(p string, r problemReport) bool { return p == process || !now.Before(r.expiresAt) })
	if len(findings) > 0 && len(t.reports) < maxReportingProcesses {
		t.reports[process] = problemReport{findings, now.Add(statusReportTTL)}
	}
}

// Problems returns the distinct problems that the connected plugins report, except those that SelfCheck returns.
func (s *Server) Problems() (findings []problem.Finding) {
	s.problems.mu.Lock()
	defer s.problems.mu.Unlock()
	for _, process := range slices.Sorted(maps.Keys(s.problems.reports)) {
		report := s.problems.reports[process]
		for _, f := range report.findings {
			if time.Now().Before(report.expiresAt) && !slices.ContainsFunc(findings, f.Equal) {
				findings = append(findings, f)
			}
		}
	}
	return findings
}

func accountFindings(c *clouddriverv1.SelfCheck) (findings []problem.Finding) {
	const logFix = `Clouddriver's log has the details, in the lines with "Fairlead"`
	if cause := c.GetAccountListError(); cause != "" {
		return []problem.Finding{{Check: accountsCheck, Level: problem.Fault, Code: reasoncode.Failed,
			Text: "Clouddriver cannot load the bridge's accounts: " + cause,
			Fix:  "correct Clouddriver's configuration, and restart Clouddriver; " + logFix}}
	}
	add := func(text string) {
		findings = append(findings, problem.Finding{Check: accountsCheck, Level: problem.Fault,
			Code: reasoncode.Missing, Text: text, Fix: "correct the account's settings in its agent; " + logFix})
	}
	for _, a := range c.GetUnloadedAccounts()[:min(len(c.GetUnloadedAccounts()), maxFindingsPerCheck)] {
		kind := "account"
		if a.GetGroup() {
			kind = "group"
		}
		add(fmt.Sprintf("Clouddriver has not loaded %s %q: %s", kind, a.GetName(), a.GetCause()))
	}
	if total := int(c.GetUnloadedAccountCount()); total > len(findings) {
		add(fmt.Sprintf("Clouddriver has not loaded %d accounts and groups in total", total))
	}
	return findings
}

func fiatFindings(c *clouddriverv1.SelfCheck) []problem.Finding {
	if c.GetFiatError() == "" {
		return nil
	}
	level, effect := problem.Fault, "users cannot deploy"
	if c.GetFiatFallback() {
		level, effect = problem.Warning, "users cannot deploy to groups with restricted members"
	}
	return []problem.Finding{{Check: authorizationCheck, Level: level, Code: reasoncode.Unreachable,
		Text: "Clouddriver cannot read permissions from Fiat, so " + effect + ": " + c.GetFiatError(),
		Fix: "check that Fiat and its database are running, and check services.fiat.baseUrl and the ok-http-client " +
			"TLS settings in Clouddriver's configuration"}}
}

func settingFindings(c *clouddriverv1.SelfCheck) (findings []problem.Finding) {
	for _, text := range c.GetSettingErrors()[:min(len(c.GetSettingErrors()), maxFindingsPerCheck)] {
		findings = append(findings, problem.Finding{Check: settingsCheck, Level: problem.Warning,
			Code: reasoncode.InvalidConfiguration, Text: text,
			Fix: "correct or remove the setting in Clouddriver's configuration, and restart Clouddriver"})
	}
	return findings
}
