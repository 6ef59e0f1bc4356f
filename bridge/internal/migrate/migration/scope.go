package migration

import (
	"slices"

	"github.com/fairlead/fairlead/internal/glob"
)

// AccountEntry is an account from an agent configuration file or from Clouddriver.
type AccountEntry struct {
	File, Name, Zone string
	// Definition is the JSON definition, including the kubeconfig, if the account is to become dynamic. It is "" if the
	// account stays in its agent's configuration.
	Definition string
	// Settings holds the values of definitions.SettingNames in an agent configuration, as JSON, or "".
	Settings string
	// Problem explains why the account cannot become dynamic as requested, and Fix explains how to resolve that.
	Problem, Fix string
	// Origin identifies the Clouddriver definition that the account is synced from, if there is one.
	Origin string
}

// Scope selects the accounts to migrate, and holds the inputs that only the user can supply.
type Scope struct {
	// Patterns are globs that select accounts by name.
	Patterns []string
	// Entries holds the accounts from agent configuration files.
	Entries []AccountEntry
	// Kubeconfigs overrides the kubeconfigs in kubesvc_accounts, by account name.
	Kubeconfigs map[string]string
	// ClouddriverAccountNames lists the accounts in Clouddriver's own configuration.
	ClouddriverAccountNames []string
	// ZoneRenames maps the Armory Scale Agent's zone names to new names. An empty new name lets agents in any zone
	// serve the account.
	ZoneRenames map[string]string
	// ArmoryPluginOff asserts that the Armory plugin is disabled, even if its tables were written in the last ten
	// minutes.
	//
	// PrepareOnly migrates accounts while the Armory plugin may still be running. Such "prepared" accounts are not
	// cached until a later migration without PrepareOnly.
	ArmoryPluginOff, PrepareOnly bool
	// FromClouddriver migrates Clouddriver's own accounts instead of those of the Armory Scale Agent.
	FromClouddriver bool
	// WithoutDynamicAccounts lets Clouddriver's accounts move only to waiting agents.
	WithoutDynamicAccounts bool
	// MaxAccounts limits how many accounts one call migrates. Zero means no limit.
	MaxAccounts int
	// Only limits the scope to these names, unless it is empty. Unlike Patterns, it does not select the wave.
	Only []string
	// Approved lists the subjects of the differences that do not block an account.
	Approved []string
}

func (s Scope) includes(name string) bool {
	if len(s.Only) > 0 && !slices.Contains(s.Only, name) {
		return false
	}
	return glob.MatchAny(s.Patterns, name)
}

// ClouddriverWaveMarker is stored as the first pattern of a wave that migrates Clouddriver's own accounts.
const ClouddriverWaveMarker = "of Clouddriver"

// waveKey returns the patterns that identify the scope's wave. ClouddriverWaveMarker distinguishes a wave of
// Clouddriver's accounts from a wave of Armory accounts with the same patterns.
func (s Scope) waveKey() []string {
	if s.FromClouddriver {
		return append([]string{ClouddriverWaveMarker}, s.Patterns...)
	}
	return s.Patterns
}
