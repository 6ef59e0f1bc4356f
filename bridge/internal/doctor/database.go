package doctor

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/store"
)

// packetRoom is what a statement with the largest row needs besides its body: other rows and its text.
const packetRoom = 1 << 20

func databaseChecks() []check {
	return []check{
		{"database-reachable", "the database is reachable", func(v *visit) string {
			if v.Database == nil {
				return needsDatabase(v)
			}
			return ""
		}, databaseReachable},
		{"database-writable", "the database is writable", needsDatabase, func(_ context.Context, v *visit) []Finding {
			if !v.examination.ReadOnly {
				return nil
			}
			return fault(fmt.Sprintf(
				"the database %s is read-only; it is a replica or a reader endpoint", v.Address),
				"set database.dsn to the writer endpoint (on Aurora, the cluster endpoint instead of cluster-ro)")
		}},
		{"database-keeps-up", "cache lag is within the limit", func(v *visit) string {
			if v.Backlog == nil {
				return "requires a running bridge"
			}
			if v.examination.ReadOnly || v.examination.Templates != nil {
				return "the cache tables are not writable"
			}
			return needsDatabase(v)
		}, databaseKeepsUp},
		{"database-rights", "the database user has the required privileges", needsDatabase,
			func(_ context.Context, v *visit) []Finding {
				if len(v.examination.Denied) == 0 {
					return nil
				}
				more := ""
				if slices.Contains(v.examination.Denied, "DROP") {
					more = "; then drop the leftover table fairlead_doctor_…, which this check could not remove"
				}
				return fault(fmt.Sprintf("the user in database.dsn is missing privileges on %s: %s", v.Address,
					list(v.examination.Denied)),
					fmt.Sprintf("as a database administrator, run GRANT %s ON <database>.* TO <user>%s", list(v.examination.Denied),
						more))
			}},
		{"database-templates", "Clouddriver's cache template tables exist", needsDatabase,
			func(_ context.Context, v *visit) []Finding {
				if v.examination.Templates == nil {
					return nil
				}
				return fault(fmt.Sprintf(
					"Clouddriver's cats_v1 template tables are missing from %s, so nothing can be cached: %v", v.Address,
					v.examination.Templates),
					"start Clouddriver once with sql.enabled, sql.cache.enabled, and its migration user; if Clouddriver has already started, make sure that database.dsn and sql.connectionPools.default.jdbcUrl point to the same database")
			}},
		{"database-packet", "max_allowed_packet is large enough", func(v *visit) string {
			if v.Config == nil {
				return "the bridge configuration is not available"
			}
			return needsDatabase(v)
		}, func(_ context.Context, v *visit) []Finding {
			need := int64(v.Config.Cache.MaximumBodyBytes) + packetRoom
			if v.examination.MaximumPacket >= need {
				return nil
			}
			return warning(fmt.Sprintf(
				"the database's max_allowed_packet is %d, which is too small for cache.maximumBodyBytes (%d)",
				v.examination.MaximumPacket, v.Config.Cache.MaximumBodyBytes),
				fmt.Sprintf("set max_allowed_packet to at least %d on the server, or lower cache.maximumBodyBytes",
					need))
		}},
		{"database-namespace", "the bridge and Clouddriver use the same cache tables", func(v *visit) string {
			if v.Config == nil {
				return "the bridge configuration is not available"
			}
			return needsDatabase(v)
		}, func(_ context.Context, v *visit) []Finding {
			have := v.examination.Namespaces
			if len(have) == 0 || slices.Contains(have, v.Config.Cache.TableNamespace) {
				return nil
			}
			return fault(fmt.Sprintf(
				"cache.tableNamespace is %q, but Clouddriver's tables in %s use %q, so Spinnaker does not show data from agents",
				v.Config.Cache.TableNamespace, v.Address, list(have)),
				"set cache.tableNamespace to the value of Clouddriver's sql.table-namespace")
		}},
		{"database-newer", "the database schema is not newer than this bridge", needsDatabase,
			func(_ context.Context, v *visit) []Finding {
				if v.examination.Newer == 0 {
					return nil
				}
				return warning(fmt.Sprintf(
					"a newer bridge migrated the fairlead_* tables to schema version %d, which this bridge does not recognize",
					v.examination.Newer),
					"upgrade this bridge to match the others; \"fairlead status\" shows a bridge's version")
			}},
		{"old-plugin-tables", "the Armory Scale Agent plugin is not writing to the database", needsDatabase,
			oldPluginTables},
		{"clock", "clocks are synchronized", func(v *visit) string {
			if len(v.Clocks) == 0 {
				return needsDatabase(v)
			}
			return ""
		}, clocks},
	}
}

// onceMoved is when the Armory Scale Agent's plugin may be switched off: before, its dynamic accounts would be missing.
const onceMoved = "after the Armory accounts are prepared and Fairlead agents are running (see docs/migrate-from-armory.md), "

// besideArmory tells whether the Armory Scale Agent's plugin serves Spinnaker and ours rests, as it does while people
// move.
func (v *visit) besideArmory() bool {
	return len(v.examination.OldPlugin) > 0 && v.Plugin != nil && !v.Plugin.Calling
}

func oldPluginTables(_ context.Context, v *visit) []Finding {
	if len(v.examination.OldPlugin) == 0 {
		return nil
	}
	text := fmt.Sprintf("the Armory Scale Agent plugin is still writing to %s (%s)", v.Address,
		list(v.examination.OldPlugin))
	const fix = onceMoved + "disable the Armory.Kubesvc plugin (in Armory CD 2.38 and later, set armory.kubesvc.enabled " +
		"to false) and restart all Clouddriver pods; this finding clears 10 minutes after the plugin's last write"
	if v.besideArmory() {
		return warning(text+", so the Fairlead plugin is inactive", fix)
	}
	return fault(text+", so two plugins are caching the same accounts", fix)
}

func databaseReachable(_ context.Context, v *visit) []Finding {
	var untrusted *tls.CertificateVerificationError
	switch err := v.examined; {
	case err == nil:
		return nil
	case errors.As(err, &untrusted):
		return fault(fmt.Sprintf("the bridge does not trust the certificate of the database %s: %v", v.Address, err),
			"set database.caFile to the database's CA bundle, and use a host name from its certificate in database.dsn")
	case store.IsDenied(err):
		return fault(fmt.Sprintf("the database %s denied access to the bridge: %v", v.Address, err),
			"compare the user in database.dsn and the password in database.passwordFile with Clouddriver's, and check that the user is allowed to connect from this host")
	default:
		why := err.Error()
		if errors.Is(err, context.DeadlineExceeded) {
			why = "timed out after " + databaseTime.String()
		}
		return fault(fmt.Sprintf("the database %s is unreachable: %s", v.Address, why),
			"check that the database is running, that database.dsn is correct, and that no network policy or firewall blocks this pod; until then, operations continue but cache updates are delayed")
	}
}

// MaximumBacklog is how long a change may wait for the database before that is a fault, as in the alert
// FairleadCacheBehind.
const MaximumBacklog = 30 * time.Second

func databaseKeepsUp(_ context.Context, v *visit) []Finding {
	if *v.Backlog <= MaximumBacklog {
		return nil
	}
	return fault(fmt.Sprintf("writes to the database %s are delayed by %s, so Spinnaker shows outdated data", v.Address,
		v.Backlog.Round(time.Second)),
		"check for locks or long transactions (SHOW FULL PROCESSLIST), and check the database's disk; "+
			"see docs/runbooks/FairleadCacheBehind.md")
}

// clockTolerance is how far clocks may differ: certificates begin five minutes before they are made, histories are
// sorted by seconds.
const clockTolerance = 5 * time.Second

func clocks(_ context.Context, v *visit) (found []Finding) {
	all := slices.Clone(v.Clocks)
	if v.Database != nil && v.examined == nil {
		all = append(all, Clock{
			What:   "the database " + v.Address,
			Ahead:  v.examination.Ahead,
			Within: v.examination.Within,
		})
	}
	for _, c := range all {
		if off := max(c.Ahead, -c.Ahead) - c.Within; off <= clockTolerance {
			continue
		}
		way := "ahead of"
		if c.Ahead < 0 {
			way = "behind"
		}
		found = append(found,
			fault(fmt.Sprintf("the clock of %s is %s %s this host's clock", c.What,
				strings.TrimPrefix(c.Ahead.Round(time.Second).String(), "-"), way),
				"run NTP or chrony on both hosts; clock skew causes rejected certificates and tokens, and out-of-order history")...)
	}
	return found
}
