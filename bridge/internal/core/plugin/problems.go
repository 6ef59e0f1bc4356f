package plugin

import (
	"fmt"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/base/problem"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/shell"
	"github.com/fairlead/fairlead/internal/truncate"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

// The names of the checks in Problems.
const (
	accountsCheck      = "clouddriver-accounts"
	authorizationCheck = "clouddriver-authorization"
	settingsCheck      = "plugin-settings"
)

const maxFindingsPerCheck = 10

const searchLogFix = `search Clouddriver's log for "Fairlead"`

// Problems returns the distinct problems that the plugins report, except those that SelfCheck and CacheReads return.
func (s *Server) Problems() (findings []problem.Finding) {
	for _, report := range s.listReports() {
		for _, f := range report.findings {
			if !slices.Contains(findings, f) {
				findings = append(findings, f)
			}
		}
	}
	return findings
}

func reportedFindings(c *clouddriverv1.SelfCheck) []problem.Finding {
	findings := slices.Concat(accountFindings(c), fiatFindings(c), settingFindings(c))
	for i := range findings {
		findings[i].Text = truncate.Bytes(findings[i].Text, maxSelfCheckTextBytes)
	}
	return findings
}

func accountFindings(c *clouddriverv1.SelfCheck) (findings []problem.Finding) {
	if cause := c.GetAccountListError(); cause != "" {
		return []problem.Finding{{Check: accountsCheck, Level: problem.Fault, Code: reasoncode.Failed,
			Text: "Clouddriver cannot load the bridge's accounts: " + cause,
			Fix:  searchLogFix + ", correct its configuration, and restart Clouddriver"}}
	}

	for _, a := range c.GetUnloadedAccounts()[:min(len(c.GetUnloadedAccounts()), maxFindingsPerCheck)] {
		findings = append(findings, describeUnloadedAccount(a))
	}
	if total := int(c.GetUnloadedAccountCount()); total > len(findings) {
		findings = append(findings, problem.Finding{Check: accountsCheck, Level: problem.Fault,
			Code: reasoncode.Missing, Fix: searchLogFix,
			Text: fmt.Sprintf("Clouddriver has not loaded %d accounts and groups in total", total)})
	}
	return findings
}

func describeUnloadedAccount(a *clouddriverv1.SelfCheck_UnloadedAccount) problem.Finding {
	name := truncate.Bytes(a.GetName(), maxSelfCheckTextBytes)
	kind := "account"
	if a.GetGroup() {
		kind = "group"
	}
	return problem.Finding{Check: accountsCheck, Level: problem.Fault, Code: reasoncode.Missing,
		Text:     fmt.Sprintf("Clouddriver has not loaded %s %q: %s", kind, name, a.GetCause()),
		Fix:      searchLogFix + ", and correct the settings of the " + kind,
		Command:  "fairlead " + kind + " show " + shell.Quote(name),
		Accounts: problem.NewAccountList(name)}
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
