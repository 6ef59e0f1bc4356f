package install

import (
	"cmp"
	"fmt"

	"github.com/fairlead/fairlead/bridge/internal/config"
	"github.com/fairlead/fairlead/bridge/internal/doctor"
)

const (
	cacheModeEnvVar = "FAIRLEAD_CACHE_MODE"
	sqlGuideURL     = "https://spinnaker.io/docs/setup/productionize/persistence/clouddriver-sql/"
)

// CacheModes returns the values of --cache-mode.
func CacheModes() []string { return []string{config.CacheModeSQL, config.CacheModePolling} }

// cacheKind is where Clouddriver keeps its cache.
type cacheKind int

const (
	unknownCache cacheKind = iota
	sqlCache
	redisCache // also the in-memory cache, which needs the same mode
)

// cacheSettings describe how resources reach Clouddriver's cache.
type cacheSettings struct {
	clouddriver cacheKind
	mode        string
	// installedMode is empty on a first install.
	installedMode string
	// variable is the value of cacheModeEnvVar. It is empty if the output does not set the variable.
	variable string
}

func (c cacheSettings) isPolling() bool { return c.mode == config.CacheModePolling }

func (c cacheSettings) wasPolling() bool { return c.installedMode == config.CacheModePolling }

// detectCacheKind returns where Clouddriver keeps its cache. It accepts a nil configuration.
func detectCacheKind(c *springConfig) cacheKind {
	switch {
	case c == nil:
		return unknownCache
	case c.isTrue("sql.enabled") && c.isTrue("sql.cache.enabled"):
		return sqlCache
	case len(c.keysWithPrefix("spring.cloud.config")) > 0:
		return unknownCache
	}
	return redisCache
}

// resolve selects the mode from the flag, the bridge configuration, the installed bridge or Clouddriver's
// settings. An upgrade never leaves polling mode by itself, because SQL mode may need another database.
func (c *cacheSettings) resolve(s *sources, bridgeConfig []byte) error {
	const setting = "Cache mode"
	if c.clouddriver = detectCacheKind(s.clouddriverConfig); s.clouddriverConfig != nil && s.clouddriverConfig.err != nil {
		return s.clouddriverConfig.err
	}
	configured := configuredValue(bridgeConfig, "cache", "mode")
	installed, source, isUpgrade := s.installedVariable(cacheModeEnvVar)
	if isUpgrade {
		installedConfig, err := s.readSecretOrConfigMap(objectRef{kind: configMapKind, name: bridgeConfigMap})
		if err != nil {
			return err
		}
		c.installedMode = cmp.Or(installed, configuredValue(installedConfig[bridgeConfigFile], "cache", "mode"),
			config.CacheModeSQL)
	}
	switch {
	case s.CacheMode != "":
		c.mode, source = s.CacheMode, "--cache-mode"
		if configured != "" && configured != c.mode {
			s.warn("--cache-mode overrides cache.mode in the bridge configuration. Remove that setting.")
		}
	case configured != "" && (s.BridgeConfigFile != "" || installed == ""):
		c.mode, source, installed = configured, "cache.mode in the bridge configuration", ""
	case c.clouddriver == redisCache:
		c.mode, source = config.CacheModePolling, "Clouddriver does not use its SQL cache"
	case isUpgrade:
		c.mode = c.installedMode
	case c.clouddriver == sqlCache:
		c.mode, source = config.CacheModeSQL, "Clouddriver uses its SQL cache"
	default:
		c.mode = config.CacheModeSQL
		s.recordDefault(setting, c.mode, "--cache-mode")
		return nil
	}
	switch {
	case !c.isPolling() && c.mode != config.CacheModeSQL:
		return invalidOptionf("%s: unknown cache mode %q; pass --cache-mode sql or --cache-mode polling", source, c.mode)
	case !c.isPolling() && c.clouddriver == redisCache:
		return invalidOptionf("%s selects SQL mode, but the Clouddriver in %s keeps its cache in Redis (sql.enabled and "+
			"sql.cache.enabled are not both true); pass --cache-mode polling, or move the cache first: %s", source,
			s.configSource, sqlGuideURL)
	}
	// The variable overrides the bridge configuration, so omit it if that selects the same mode. Keep an installed
	// variable, because some operators never remove one.
	if installed != "" || c.mode != cmp.Or(configured, config.CacheModeSQL) {
		c.variable = c.mode
	}
	s.recordSetting(setting, c.mode, source)
	c.explainPolling(s)
	return nil
}

// explainPolling adds notes about the limits of polling mode, and the way to SQL mode.
func (c *cacheSettings) explainPolling(s *sources) {
	if !c.isPolling() {
		return
	}
	move := fmt.Sprintf("To move to SQL mode later, enable Clouddriver's SQL cache on the bridges' database (%s), and "+
		"run this command again with --cache-mode sql.", sqlGuideURL)
	if c.clouddriver == sqlCache {
		move = "Clouddriver uses its SQL cache. To move to SQL mode, run this command again with --cache-mode sql."
	}
	s.Notes = append(s.Notes, "In polling mode, "+doctor.PollingLimits+".",
		move+" Agents need no change.")
}

// uninstallVariables returns the variables of the uninstall Job, which does not read the bridge configuration.
func (c *customizer) uninstallVariables() []envVar {
	if c.cache.isPolling() {
		return append(c.databaseVariables(), envVar{cacheModeEnvVar, c.cache.mode})
	}
	return c.databaseVariables()
}
