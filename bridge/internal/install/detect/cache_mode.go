package detect

import (
	"cmp"
	"fmt"

	"github.com/fairlead/fairlead/bridge/internal/admin/doctor"
	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/bridge/internal/install/report"
	"github.com/fairlead/fairlead/bridge/internal/install/spinnaker"
)

const (
	CacheModeEnvVar = "FAIRLEAD_CACHE_MODE"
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

// CacheSettings describe how resources reach Clouddriver's cache.
type CacheSettings struct {
	clouddriver cacheKind
	Mode        string
	// installedMode is empty on a first install.
	installedMode string
	// Variable is the value of CacheModeEnvVar. It is empty if the output does not set the variable.
	Variable string
}

func (c CacheSettings) IsPolling() bool { return c.Mode == config.CacheModePolling }

func (c CacheSettings) wasPolling() bool { return c.installedMode == config.CacheModePolling }

// detectCacheKind returns where Clouddriver keeps its cache. It accepts a nil configuration.
func detectCacheKind(c *spinnaker.SpringConfig) cacheKind {
	switch {
	case c == nil:
		return unknownCache
	case c.IsTrue("sql.enabled") && c.IsTrue("sql.cache.enabled"):
		return sqlCache
	case len(c.KeysWithPrefix("spring.cloud.config")) > 0:
		return unknownCache
	}
	return redisCache
}

// resolve selects the mode from the flag, the bridge configuration, the installed bridge or Clouddriver's
// settings. An upgrade never leaves polling mode by itself, because SQL mode may need another database.
func (c *CacheSettings) resolve(s *sources, bridgeConfig []byte) error {
	const setting = "Cache mode"
	if c.clouddriver = detectCacheKind(s.clouddriverConfig); s.clouddriverConfig != nil &&
		s.clouddriverConfig.Err != nil {
		return s.clouddriverConfig.Err
	}
	configured := configuredValue(bridgeConfig, "cache", "mode")
	installed, source, isUpgrade := s.installedVariable(CacheModeEnvVar)
	if isUpgrade {
		installedConfig, err := s.readSecretOrConfigMap(spinnaker.ObjectRef{Kind: spinnaker.ConfigMapKind,
			Name: spinnaker.BridgeConfigMap})
		if err != nil {
			return err
		}
		c.installedMode = cmp.Or(installed, configuredValue(installedConfig[BridgeConfigFile], "cache", "mode"),
			config.CacheModeSQL)
	}
	keptMode := c.installedMode
	if s.Recorded != nil {
		installed, source, isUpgrade = s.keptVariable(CacheModeEnvVar)
		keptMode = cmp.Or(installed, config.CacheModeSQL)
		if s.cluster == nil {
			c.installedMode = cmp.Or(c.installedMode, installed, configured, keptMode)
		}
	}
	switch {
	case s.CacheMode != "":
		c.Mode, source = s.CacheMode, "--cache-mode"
		if configured != "" && configured != c.Mode {
			s.Warn("--cache-mode overrides cache.mode in the bridge configuration. Remove that setting.")
		}
	case configured != "" && (s.BridgeConfigFile != "" || installed == ""):
		c.Mode, source, installed = configured, "cache.mode in the bridge configuration", ""
	case c.clouddriver == redisCache:
		c.Mode, source = config.CacheModePolling, "Clouddriver does not use its SQL cache"
	case isUpgrade:
		c.Mode = keptMode
	case c.clouddriver == sqlCache:
		c.Mode, source = config.CacheModeSQL, "Clouddriver uses its SQL cache"
	default:
		c.Mode = config.CacheModeSQL
		s.RecordDefault(setting, c.Mode, "--cache-mode")
		return nil
	}
	switch {
	case !c.IsPolling() && c.Mode != config.CacheModeSQL:
		return report.InvalidOptionf("%s: unknown cache mode %q; pass --cache-mode sql or --cache-mode polling", source, c.Mode)
	case !c.IsPolling() && c.clouddriver == redisCache:
		return report.InvalidOptionf("%s selects SQL mode, but the Clouddriver in %s keeps its cache in Redis (sql.enabled and "+
			"sql.cache.enabled are not both true); pass --cache-mode polling, or move the cache first: %s", source,
			s.configSource, sqlGuideURL)
	}
	// The variable overrides the bridge configuration, so omit it if that selects the same mode. Keep an installed
	// variable, because some operators never remove one.
	if installed != "" || c.Mode != cmp.Or(configured, config.CacheModeSQL) {
		c.Variable = c.Mode
	}
	s.RecordSetting(setting, c.Mode, source)
	c.explainPolling(s)
	return nil
}

// explainPolling adds notes about the limits of polling mode, and the way to SQL mode.
func (c *CacheSettings) explainPolling(s *sources) {
	if !c.IsPolling() {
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
