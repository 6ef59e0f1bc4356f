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
func (p *plan) resolveHealthFailAfter() error {
	const setting = "Fail after"
	configured := configuredValue(p.bridgeConfig, "health", "failAfter")
	installed, source, isUpgrade := p.installedVariable(healthFailAfterEnvVar)
	switch {
	case p.HealthFailAfter != "":
		p.healthFailAfter = p.HealthFailAfter
		p.recordSetting(setting, p.healthFailAfter, "--fail-after")
		if configured != "" {
			p.warn("--fail-after overrides health.failAfter in the bridge configuration. Remove one of them.")
		}
	case configured != "" && (p.BridgeConfigFile != "" || installed == ""):
		p.recordSetting(setting, configured, "health.failAfter in the bridge configuration")
	case isUpgrade:
		p.healthFailAfter = installed
		p.recordSetting(setting, cmp.Or(installed, "off"), source)
	case p.cluster == nil && p.encryptionKey.alreadyExists:
		// Offline, an existing key is the only sign of an upgrade.
		p.recordDefault(setting, "off", "--fail-after")
	default:
		p.healthFailAfter = defaultHealthFailAfter
		p.recordSetting(setting, p.healthFailAfter, "the default of a first install")
	}
	return nil
}
