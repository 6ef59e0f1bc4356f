package doctor

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// packetOverheadBytes is the room that an SQL statement needs in addition to the largest row body. The extra bytes hold
// the other rows and the SQL text.
const packetOverheadBytes = 1 << 20

// These checks also get findings from probeDatabase.
const (
	checkNameReachable = "database-reachable"
	checkNameWritable  = "database-writable"
	checkNameRights    = "database-rights"
)

func databaseChecks() []check {
	return []check{
		{checkNameReachable, "the database is reachable", func(env *checkInput) string {
			if env.Database == nil {
				return databaseSkipReason(env)
			}
			return ""
		}, checkDatabaseReachable},
		{checkNameWritable, "the database is writable", writableSkipReason, checkWritable},
		{"database-latency", "the database responds in time", func(env *checkInput) string {
			return cmp.Or(bridgeSkipReason(env), databaseSkipReason(env))
		}, checkLatency},
		{"database-keeps-up", "cache lag is within the limit", inSQLMode(func(env *checkInput) string {
			if env.CacheLag == nil {
				return requiresBridge
			}
			if env.dbInfo.ReadOnly || env.dbInfo.Templates != nil {
				return "the cache tables are not writable"
			}
			return databaseSkipReason(env)
		}), checkCacheLag},
		{checkNameRights, "the database user has the required privileges", databaseSkipReason, checkPrivileges},
		{"database-templates", "Clouddriver's cache template tables exist", inSQLMode(func(env *checkInput) string {
			if env.lacksSQLCache() {
				return "Clouddriver does not use the SQL cache"
			}
			return databaseSkipReason(env)
		}),
			func(_ context.Context, env *checkInput) []Finding {
				if env.dbInfo.Templates == nil {
					return nil
				}
				if problem, fix, ok := store.SplitFix(env.dbInfo.Templates); ok {
					return errorFinding(reasoncode.InvalidConfiguration,
						fmt.Sprintf("nothing can be cached in %s: %s", env.DatabaseAddress, problem),
						fix)
				}
				return errorFinding(reasoncode.Missing, fmt.Sprintf(
					"Clouddriver's cats_v1 template tables are missing from %s, so nothing can be cached: %v", env.DatabaseAddress,
					env.dbInfo.Templates),
					"start Clouddriver once with sql.enabled, sql.cache.enabled and its migration user, and make "+
						"database.dsn and its jdbcUrl point to the same database (after a restore, see "+
						"docs/reference/recovery.md#restore-a-backup) or, if its cache is in Redis, "+selectPollingFix)
			}},
		{"database-packet", "max_allowed_packet is large enough", inSQLMode(configuredDatabaseSkipReason),
			func(_ context.Context, env *checkInput) []Finding {
				required := int64(env.Config.Cache.MaximumBodyBytes) + packetOverheadBytes
				if env.dbInfo.MaximumPacket >= required {
					return nil
				}
				return noteFinding(reasoncode.InvalidConfiguration, fmt.Sprintf(
					"the database's max_allowed_packet is %d, which is too small for cache.maximumBodyBytes (%d)",
					env.dbInfo.MaximumPacket, env.Config.Cache.MaximumBodyBytes),
					fmt.Sprintf("set max_allowed_packet to at least %d on the server, or lower cache.maximumBodyBytes",
						required))
			}},
		{"database-newer", "the database schema is not newer than this bridge", databaseSkipReason,
			func(_ context.Context, env *checkInput) []Finding {
				if env.dbInfo.Newer == 0 {
					return nil
				}
				return noteFinding(reasoncode.Outdated, fmt.Sprintf(
					"a newer bridge migrated the fairlead_* tables to schema version %d, which this bridge does not recognize",
					env.dbInfo.Newer),
					"upgrade this bridge to match the others")
			}},
		{"old-plugin-tables", "the Armory Scale Agent plugin is not writing to the database", databaseSkipReason,
			checkArmoryTables},
		{"clock", "clocks are synchronized", func(env *checkInput) string {
			if len(env.RemoteClocks) == 0 {
				return databaseSkipReason(env)
			}
			return ""
		}, checkClocks},
	}
}

func configuredDatabaseSkipReason(env *checkInput) string {
	if env.Config == nil {
		return requiresBridgeOrConfig
	}
	return databaseSkipReason(env)
}

func checkPrivileges(_ context.Context, env *checkInput) []Finding {
	denied, postgresFix := env.dbInfo.Denied, store.PostgresPrivilegeFix
	if env.isPolling() {
		denied, postgresFix = env.dbInfo.DeniedWithoutCache, store.PostgresSchemaPrivilegeFix
	}
	if err := env.WriteFailures.Denied; err != nil && len(denied) == 0 {
		return errorFinding(reasoncode.Forbidden,
			fmt.Sprintf("the database %s denies writes by the bridge: %v", env.DatabaseAddress, err),
			"as a database administrator, grant the missing privilege")
	}
	if len(denied) == 0 {
		return nil
	}
	text := fmt.Sprintf("the user in database.dsn is missing privileges on %s: %s", env.DatabaseAddress, joinNames(denied))
	if env.dbInfo.PostgreSQL {
		return errorFinding(reasoncode.Forbidden, text, postgresFix)
	}
	fix := fmt.Sprintf("as a database administrator, run GRANT %s ON <database>.* TO <user>", joinNames(denied))
	if slices.Contains(denied, "DROP") {
		fix += ", and then drop the leftover table fairlead_doctor_…, which this check could not remove"
	}
	return errorFinding(reasoncode.Forbidden, text, fix)
}

// afterMigrationAdvice is the beginning of every fix that disables the Armory Scale Agent plugin. It asks the user to
// migrate first, because disabling the plugin earlier would remove the plugin's dynamic accounts.
const afterMigrationAdvice = "after the Armory accounts are prepared and Fairlead agents are running (see docs/guides/migrate-from-armory.md), "

// isArmoryActive reports whether the Armory Scale Agent plugin serves Spinnaker while the Fairlead plugin is inactive,
// which is expected during a migration.
func (env *checkInput) isArmoryActive() bool {
	return len(env.dbInfo.OldPlugin) > 0 && env.Plugin != nil && !env.Plugin.Connected
}

func checkArmoryTables(_ context.Context, env *checkInput) []Finding {
	if len(env.dbInfo.OldPlugin) == 0 {
		return nil
	}
	text := fmt.Sprintf("the Armory Scale Agent plugin is still writing to %s (%s)", env.DatabaseAddress,
		joinNames(env.dbInfo.OldPlugin))
	const fix = afterMigrationAdvice + "disable the Armory.Kubesvc plugin (in Armory CD 2.38 and later, set armory.kubesvc.enabled " +
		"to false) and restart all Clouddriver pods (this finding clears 10 minutes after the plugin's last write)"
	if env.isArmoryActive() {
		return noteFinding(reasoncode.ServedByArmory, text+", so the Fairlead plugin is inactive", fix)
	}
	return errorFinding(reasoncode.ServedByArmory, text+", so two plugins are caching the same accounts", fix)
}

// describeCredentialSettings names the settings from which the database user and password are taken.
func describeCredentialSettings(env *checkInput) string {
	user, password := "database.dsn", "database.dsn"
	if env.Config != nil && env.Config.Database.User != "" {
		user = "database.user"
	}
	if env.Config != nil && env.Config.Database.PasswordFile != "" {
		password = "database.passwordFile"
	}
	return "the user in " + user + " and the password in " + password
}

const trustDatabaseFix = "set database.caFile to the database's CA bundle, and use a host name from its certificate " +
	"in database.dsn or, if it has none, as on Cloud SQL, add sslMode=VERIFY_CA (PostgreSQL: sslmode=verify-ca)"

func isUntrustedCertificate(err error) bool {
	_, isUnverified := errors.AsType[*tls.CertificateVerificationError](err)
	return isUnverified || errors.As(err, &x509.UnknownAuthorityError{})
}

// AddCertificateFix adds the fix to a connection error if the database's certificate is not trusted.
func AddCertificateFix(err error) error {
	if isUntrustedCertificate(err) {
		return fmt.Errorf("%w (%s)", err, trustDatabaseFix)
	}
	return err
}

func checkDatabaseReachable(_ context.Context, env *checkInput) []Finding {
	if problem, fix, ok := store.SplitFix(env.dbErr); ok {
		return errorFinding(reasoncode.InvalidConfiguration,
			fmt.Sprintf("the bridge cannot use the database %s: %s", env.DatabaseAddress, problem), fix)
	}
	switch err := env.dbErr; {
	case err == nil, store.IsDiskFull(err): // checkWritable reports a full disk.
		return nil
	case isUntrustedCertificate(err):
		return errorFinding(reasoncode.TLSFailed,
			fmt.Sprintf("the bridge does not trust the certificate of the database %s: %v", env.DatabaseAddress, err),
			trustDatabaseFix)
	case store.IsAccessDenied(err) && !store.IsDatabaseDenied(err):
		fix := "compare " + describeCredentialSettings(env) + " with Clouddriver's"
		if env.isPolling() {
			fix = "correct " + describeCredentialSettings(env)
		}
		return errorFinding(reasoncode.Unauthorized,
			fmt.Sprintf("the database %s denied access to the bridge: %v", env.DatabaseAddress, err),
			fix+", and check that the user is allowed to connect from this host")
	case store.IsTLSUnsupported(err):
		return errorFinding(reasoncode.TLSFailed,
			fmt.Sprintf("the database %s does not support TLS, which the bridge requires", env.DatabaseAddress),
			"enable TLS on the server, or remove database.caFile and the TLS options in database.dsn")
	case !store.IsUnreachable(err):
		return errorFinding(reasoncode.ServerError,
			fmt.Sprintf("the database %s responded with an error: %v", env.DatabaseAddress, err),
			store.SuggestFix(err))
	default:
		reason := err.Error()
		if errors.Is(err, context.DeadlineExceeded) {
			reason = "timed out"
		}
		return errorFinding(reasoncode.Unreachable,
			fmt.Sprintf("the database %s is unreachable: %s", env.DatabaseAddress, reason),
			"check that the database is running and has disk space, that database.dsn is correct, and that no network policy or firewall blocks this pod (docs/guides/troubleshoot.md#what-works-during-an-outage lists what works until then)")
	}
}

// maxClockSkew is the largest tolerated difference between two clocks. The limit is low because history entries from
// different hosts are sorted by their timestamps. Certificates would tolerate more skew, because they are backdated by
// five minutes.
const maxClockSkew = 5 * time.Second

func checkClocks(_ context.Context, env *checkInput) (findings []Finding) {
	all := slices.Clone(env.RemoteClocks)
	if env.Database != nil && env.dbErr == nil {
		all = append(all, RemoteClock{
			Description: "the database " + env.DatabaseAddress,
			Offset:      env.dbInfo.Ahead,
			Uncertainty: env.dbInfo.Within,
		})
	}
	for _, c := range all {
		if skew := max(c.Offset, -c.Offset) - c.Uncertainty; skew <= maxClockSkew {
			continue
		}
		direction := "ahead of"
		if c.Offset < 0 {
			direction = "behind"
		}
		findings = append(findings,
			errorFinding(reasoncode.Mismatch, fmt.Sprintf("the clock of %s is %s %s this host's clock", c.Description,
				strings.TrimPrefix(c.Offset.Round(time.Second).String(), "-"), direction),
				"run NTP or chrony on both hosts, because clock skew causes rejected certificates and tokens, and out-of-order history")...)
	}
	return findings
}
