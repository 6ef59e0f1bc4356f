package install

import "cmp"

const (
	healthFailAfterEnvVar = "FAIRLEAD_HEALTH_FAIL_AFTER"
	// defaultHealthFailAfter is the value of health.failAfter in a first install.
	defaultHealthFailAfter = "5m"
)

// resolveHealthFailAfter turns fail-after on for a first install. An upgrade keeps the installed value or its absence,
// so that it does not change the results of pipelines. The variable is omitted if the bridge configuration has the
// setting, because the variable would override it.
func (b *bridgeSettings) resolveHealthFailAfter(s *sources, keyExists bool) {
	const setting = "Fail after"
	configured := configuredValue(b.config, "health", "failAfter")
	installed, source, isUpgrade := s.installedVariable(healthFailAfterEnvVar)
	switch {
	case s.HealthFailAfter != "":
		b.healthFailAfter = s.HealthFailAfter
		s.recordSetting(setting, b.healthFailAfter, "--fail-after")
		if configured != "" {
			s.warn("--fail-after overrides health.failAfter in the bridge configuration. Remove one of them.")
		}
	case configured != "" && (s.BridgeConfigFile != "" || installed == ""):
		s.recordSetting(setting, configured, "health.failAfter in the bridge configuration")
	case isUpgrade:
		b.healthFailAfter = installed
		s.recordSetting(setting, cmp.Or(installed, "off"), source)
	case s.cluster == nil && keyExists:
		// Offline, an existing key is the only sign of an upgrade.
		s.recordDefault(setting, "off", "--fail-after")
	default:
		b.healthFailAfter = defaultHealthFailAfter
		s.recordSetting(setting, b.healthFailAfter, "the default of a first install")
	}
}
