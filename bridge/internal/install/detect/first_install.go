package detect

import (
	"cmp"
	"strings"
)

const (
	// MoveApprovalEnvVar sets accounts.requireMoveApproval.
	MoveApprovalEnvVar = "FAIRLEAD_ACCOUNTS_REQUIRE_MOVE_APPROVAL"
	// NamedOwnersEnvVar sets accounts.requireNamedOwners.
	NamedOwnersEnvVar = "FAIRLEAD_ACCOUNTS_REQUIRE_NAMED_OWNERS"
	// SummarizeAgentsEnvVar sets metrics.summarizeAgents.
	SummarizeAgentsEnvVar = "FAIRLEAD_METRICS_SUMMARIZE_AGENTS"
)

// firstInstallDefault is a bridge setting that a first install turns on. An upgrade keeps the installed value or its
// absence.
type firstInstallDefault struct {
	// title is the setting's name in the report, and key is its name in the bridge configuration.
	title, key, variable string
	// effectWhenOff completes the sentence "The output …".
	effectWhenOff string
}

var firstInstallDefaults = []firstInstallDefault{
	{"Move approval", "accounts.requireMoveApproval", MoveApprovalEnvVar,
		"lets accounts move to another cluster without approval"},
	{"Named owners", "accounts.requireNamedOwners", NamedOwnersEnvVar,
		"lets any owner's agents join a group by label or zone"},
	{"Metric summary", "metrics.summarizeAgents", SummarizeAgentsEnvVar, "exports every metric of every agent"},
}

func (b *BridgeSettings) resolveFirstInstallDefaults(s *sources, keyExists bool) {
	b.FirstInstallDefaults = map[string]string{}
	for _, d := range firstInstallDefaults {
		b.FirstInstallDefaults[d.variable] = d.resolve(s, b.Config, keyExists)
	}
}

// resolve returns the value of the variable, or "" to omit it. The variable never overrides the bridge configuration.
func (d firstInstallDefault) resolve(s *sources, config []byte, keyExists bool) string {
	if configured := d.valueIn(config); configured != "" {
		s.RecordSetting(d.title, configured, d.key+" in the bridge configuration")
		return ""
	}
	if installed, source, isUpgrade := s.keptVariable(d.variable); isUpgrade {
		s.RecordSetting(d.title, cmp.Or(installed, "false"), source)
		return installed
	}
	if s.cluster == nil && keyExists { // Offline, an existing key is the only sign of an upgrade.
		s.RecordDefault(d.title, "false", "--bridge-config")
		s.Warn("The output %s, because the installed value cannot be read offline. Set %s in --bridge-config.",
			d.effectWhenOff, d.key)
		return ""
	}
	s.RecordSetting(d.title, "true", "the default of a first install")
	return "true"
}

func (d firstInstallDefault) valueIn(config []byte) string {
	section, name, _ := strings.Cut(d.key, ".")
	return configuredValue(config, section, name)
}
