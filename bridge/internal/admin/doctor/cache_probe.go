package doctor

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/cache/cacheprobe"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// clouddriverStartTimeout is how long Clouddriver may take from loading the plugin to its first read.
const clouddriverStartTimeout = 5 * time.Minute

const noProbeResult = "no current result, because a Clouddriver is starting or not reporting, or its plugin is outdated"

// CheckTableNamespace also has the warning of a running bridge whose peers use another table namespace.
const CheckTableNamespace = "database-namespace"

const tableNamespaceFix = "set cache.tableNamespace to the value of Clouddriver's sql.table-namespace"

// cacheProbeChecks returns the check that each Clouddriver reads what the bridge writes, and the check of one of
// its causes.
func cacheProbeChecks() []check {
	return []check{
		{"database-shared", "each Clouddriver reads its cache and, in SQL mode, the bridge's latest write",
			cacheReadsSkipReason, checkCacheReads},
		{CheckTableNamespace, "the bridge and Clouddriver use the same cache tables",
			inSQLMode(configuredDatabaseSkipReason), checkTableNamespace},
	}
}

// cacheReadsSkipReason skips the check while another check reports the same fault.
func cacheReadsSkipReason(env *checkInput) string {
	switch {
	case env.Plugin == nil:
		return requiresBridge
	case env.isPolling():
		return ""
	case env.lacksSQLCache():
		return "Clouddriver does not use the SQL cache"
	case env.dbErr != nil:
		return databaseSkipReason(env)
	case env.dbInfo.Templates != nil:
		return "the cache tables are not writable"
	}
	return ""
}

func checkCacheReads(_ context.Context, env *checkInput) []Finding {
	if findings := describeFailedReads(env); len(findings) > 0 {
		return findings
	}
	if env.Plugin.MarkerError != nil {
		return describeMarkerError(env)
	}

	for _, name := range slices.Sorted(maps.Keys(env.Plugin.CacheReads)) {
		since := env.Plugin.CacheReads[name].StartingSince
		if !since.IsZero() && env.Now.Sub(since) > clouddriverStartTimeout {
			return warningFinding(reasoncode.NotReady,
				fmt.Sprintf("%s has not finished starting after %g minutes, so its cache reads are not verified",
					nameClouddrivers(name), clouddriverStartTimeout.Minutes()),
				"check Clouddriver's log and its restart count")
		}
	}
	if !env.Plugin.hasOnlyWorkingReads() {
		return []Finding{{Level: Skipped, Text: noProbeResult}}
	}
	return nil
}

// describeFailedReads returns one finding for each kind of failure, with the details of its first Clouddriver.
func describeFailedReads(env *checkInput) (findings []Finding) {
	namesByState := map[cacheprobe.State][]string{}
	for name, result := range env.Plugin.CacheReads {
		if result.State.IsFailure() {
			namesByState[result.State] = append(namesByState[result.State], name)
		}
	}

	for _, state := range slices.Sorted(maps.Keys(namesByState)) {
		names := slices.Sorted(slices.Values(namesByState[state]))
		result := env.Plugin.CacheReads[names[0]]
		f := describeFailedRead(env, result)
		f.Text = nameClouddrivers(names...) + " " + f.Text
		if result.Error != "" {
			f.Text += ": " + result.Error
		}
		if result.FailingIndicators != "" {
			f.Text += " (failing health indicators: " + result.FailingIndicators + ")"
		}
		findings = append(findings, f)
	}
	return findings
}

// describeFailedRead returns a finding whose text lacks its subject.
func describeFailedRead(env *checkInput, result cacheprobe.Result) Finding {
	const effect = ", so Spinnaker's views of agent accounts are not updated"
	switch result.State {
	case cacheprobe.OtherNamespace:
		return Finding{Code: reasoncode.Mismatch, Fix: tableNamespaceFix + ", and restart the bridges",
			Text: fmt.Sprintf("cannot find the bridge's writes in the table namespace %q", result.TableNamespace) + effect}
	case cacheprobe.Missing:
		return Finding{Code: reasoncode.Mismatch,
			Text: "cannot find what the bridge writes to " + env.DatabaseAddress + effect,
			Fix: "compare Clouddriver's jdbcUrl and sql.table-namespace with the bridge's settings, check any read " +
				"replica, and copy the fairlead_* tables before you set database.dsn to another database"}
	case cacheprobe.Outdated:
		return Finding{Code: reasoncode.Outdated,
			Text: "cannot see the bridge's writes after 20 seconds, so Spinnaker shows outdated data",
			Fix:  "repair the replication, or set Clouddriver's " + jdbcURLPath + " to " + env.DatabaseAddress}
	}

	if result.Error == "" {
		return Finding{Code: reasoncode.Timeout,
			Text: "cannot read the cache because its queries do not return, so Spinnaker's views hang",
			Fix:  "check Clouddriver's connection pool, its network, and the locks in its database"}
	}
	return Finding{Code: reasoncode.Failed, Text: "cannot read the cache, so Spinnaker's views fail or are incomplete",
		Fix: "check Clouddriver's database or Redis server, its user and privileges, and its connection pool"}
}

func describeMarkerError(env *checkInput) []Finding {
	isReported := env.dbInfo.ReadOnly || env.WriteFailures != store.WriteFailures{}
	if isReported {
		return []Finding{{Level: Skipped, Text: "the cache tables are not writable"}}
	}
	return errorFinding(reasoncode.Failed,
		"the bridge cannot write the marker that verifies Clouddriver's reads: "+env.Plugin.MarkerError.Error(),
		"check the locks on the marker's table, or drop that table, which the bridge then recreates")
}

// checkTableNamespace passes only if Clouddriver reads the marker. Without a result, the names of the existing tables
// can show a mismatch, but not a match, because the tables of an earlier namespace remain.
func checkTableNamespace(_ context.Context, env *checkInput) []Finding {
	if env.Plugin.hasOnlyWorkingReads() {
		return nil
	}
	others := findOtherNamespaces(env)
	if len(others) == 0 {
		return []Finding{{Level: Skipped, Text: "requires that database-shared passes"}}
	}
	return []Finding{{Code: reasoncode.Mismatch, Fix: tableNamespaceFix,
		IsNote: env.Plugin != nil && env.Plugin.hasFailedReads(), // database-shared is the problem.
		Text: fmt.Sprintf(
			"cache.tableNamespace is %q, but Clouddriver's tables in %s use %q, so Spinnaker does not show data from agents",
			env.Config.Cache.TableNamespace, env.DatabaseAddress, joinNames(others))}}
}

func findOtherNamespaces(env *checkInput) []string {
	if env.Plugin != nil {
		for _, result := range env.Plugin.CacheReads {
			if result.State == cacheprobe.OtherNamespace {
				return []string{result.TableNamespace}
			}
		}
	}

	namespace := env.Config.Cache.TableNamespace
	if env.dbInfo.PostgreSQL {
		namespace = strings.ToLower(namespace)
	}
	if slices.Contains(env.dbInfo.Namespaces, namespace) {
		return nil
	}
	return env.dbInfo.Namespaces
}

func (p *PluginStatus) hasOnlyWorkingReads() bool {
	if p == nil {
		return false
	}
	for _, result := range p.CacheReads {
		if result.State != cacheprobe.Readable {
			return false
		}
	}
	return len(p.CacheReads) > 0
}

func (p *PluginStatus) hasFailedReads() bool {
	for _, result := range p.CacheReads {
		if result.State.IsFailure() {
			return true
		}
	}
	return false
}

// nameClouddrivers returns the subject of a sentence. A Clouddriver without a host name has an empty name.
func nameClouddrivers(names ...string) string {
	if slices.Contains(names, "") {
		return "Clouddriver"
	}
	return "Clouddriver (" + summarizeNames(names) + ")"
}
