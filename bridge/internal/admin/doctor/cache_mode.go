package doctor

import (
	"cmp"
	"context"
	"fmt"

	"github.com/fairlead/fairlead/bridge/internal/base/profile"
	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// PollingLimits completes the sentence "In polling mode, …".
const PollingLimits = "Spinnaker's views are only as fresh as Clouddriver's last poll (every 30 seconds by default), " +
	"and each poll lists resources from the API server. The console and the CLI have no applications, search or " +
	`workload health, and "account resync" and the kinds in cache.policies do not apply ` +
	"(see docs/reference/databases.md#cache-modes)"

const (
	selectPollingFix = `set cache.mode to "polling" and restart the bridges (fairlead install --cache-mode polling)`
	enableSQLFix     = "set sql.enabled and sql.cache.enabled to true, and redis.cache.enabled to false"
)

// cacheMode returns the bridge's cache.mode, or "" if it is unknown.
func (t *Target) cacheMode() string {
	if t.Config != nil {
		return cmp.Or(t.Config.Cache.Mode, config.CacheModeSQL)
	}
	return t.CacheMode
}

func (t *Target) isPolling() bool { return t.cacheMode() == config.CacheModePolling }

// reportedCache returns where the plugin's Clouddriver keeps its cache, or "" if no plugin has reported it.
func (t *Target) reportedCache() string {
	if t.Plugin == nil {
		return ""
	}
	return t.Plugin.SelfCheck.GetCache()
}

// lacksSQLCache reports whether the plugin or the profiles show that Clouddriver does not use its SQL cache.
func (env *checkInput) lacksSQLCache() bool {
	if cache := env.reportedCache(); cache != "" {
		return cache != "sql"
	}
	return len(env.Profiles) > 0 && !env.mergedProfile().hasSQLCache()
}

func (p Profile) hasSQLCache() bool {
	return profile.IsTrue(p.get("sql.enabled")) && profile.IsTrue(p.get("sql.cache.enabled"))
}

// inSQLMode returns a skipReason for a check that does not apply to polling mode.
func inSQLMode(skipReason func(*checkInput) string) func(*checkInput) string {
	return func(env *checkInput) string {
		if env.isPolling() {
			return "not needed in polling mode"
		}
		return skipReason(env)
	}
}

func cacheModeChecks() []check {
	return []check{{"cache-mode", "the plugin and Clouddriver's cache support the bridge's cache.mode",
		func(env *checkInput) string {
			switch {
			case env.Plugin == nil:
				return requiresBridge
			case !env.Plugin.Connected && env.Plugin.SelfCheck == nil:
				return "no plugin is connected"
			}
			return ""
		}, checkCacheMode}}
}

// checkCacheMode compares the bridge's mode with the plugin's report.
func checkCacheMode(_ context.Context, env *checkInput) []Finding {
	switch cache := env.reportedCache(); {
	case !env.isPolling() && cache != "" && cache != "sql":
		return errorFinding(reasoncode.Mismatch,
			fmt.Sprintf(`cache.mode is "sql", but Clouddriver uses the %q cache, so Spinnaker's views `+
				"of agent accounts are not updated", cache), selectPollingFix+", or in Clouddriver, "+enableSQLFix)
	case !env.isPolling() || cache != "":
		return nil
	}
	return noteFinding(reasoncode.Unknown, "the plugin has not reported Clouddriver's cache",
		"wait until Clouddriver has started")
}

// checkClouddriverCache checks that Clouddriver's profiles select the SQL cache, in the bridge's database.
func checkClouddriverCache(_ context.Context, env *checkInput) []Finding {
	p := env.mergedProfile()
	if !p.hasSQLCache() {
		return errorFinding(reasoncode.Mismatch,
			fmt.Sprintf(`cache.mode is "sql", but Clouddriver does not use the SQL cache (%s: sql.enabled `+
				"is %q, sql.cache.enabled is %q)", p.Name, p.get("sql.enabled"), p.get("sql.cache.enabled")),
			selectPollingFix+", or in Clouddriver, "+enableSQLFix)
	}
	findings := checkSameDatabase(env, "Spinnaker does not show data from agents")
	// Both Redis settings default to true.
	if !profile.IsFalse(p.get("redis.enabled")) && !profile.IsFalse(p.get("redis.cache.enabled")) {
		findings = append(findings, errorFinding(reasoncode.InvalidConfiguration,
			fmt.Sprintf("both the Redis cache and the SQL cache are enabled "+
				"(%s: neither redis.enabled nor redis.cache.enabled is false)", p.Name), "set redis.cache.enabled: false")...)
	}
	return findings
}

// checkStoredAccountAccess checks that a bridge in polling mode can read Clouddriver's stored accounts. In SQL mode,
// checkClouddriverCache requires the same database anyway.
func checkStoredAccountAccess(env *checkInput) []Finding {
	const consequence = "accounts.dynamic.scan.stored finds no accounts"
	if !env.isPolling() {
		return nil
	}
	if p := env.mergedProfile(); !profile.IsTrue(p.get("sql.enabled")) {
		return warningFinding(reasoncode.InvalidConfiguration,
			fmt.Sprintf("Clouddriver has no SQL database (%s: sql.enabled is not true), so %s", p.Name,
				consequence), "leave accounts.dynamic.scan.stored empty")
	}
	return checkSameDatabase(env, consequence)
}
