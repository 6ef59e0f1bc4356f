package doctor

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

const fullDiskFix = "free or add disk space on the database server, and the bridge recovers automatically"

// writableSkipReason runs the check even if a full disk has failed the diagnosis, which creates a table.
func writableSkipReason(env *checkInput) string {
	if env.dbErr != nil && store.IsDiskFull(env.dbErr) {
		return ""
	}
	return databaseSkipReason(env)
}

func checkWritable(_ context.Context, env *checkInput) []Finding {
	if err := cmp.Or(env.WriteFailures.DiskFull, env.dbErr); err != nil {
		return errorFinding(reasoncode.DatabaseUnavailable,
			fmt.Sprintf("the disk of the database %s is full: %v", env.DatabaseAddress, err), fullDiskFix)
	}
	if !env.dbInfo.ReadOnly {
		return nil
	}
	return errorFinding(reasoncode.ReadOnly, fmt.Sprintf(
		"the database %s is read-only, like a replica or a reader endpoint", env.DatabaseAddress),
		"set database.dsn to the writer endpoint (on Aurora, the cluster endpoint instead of cluster-ro)")
}

// maxDatabaseLatency is the round-trip time at which the statements of one cache write take about a second.
const maxDatabaseLatency = 100 * time.Millisecond

func checkLatency(_ context.Context, env *checkInput) []Finding {
	switch {
	case env.WriteFailures.Timeout != nil:
		return errorFinding(reasoncode.Timeout,
			fmt.Sprintf("the database %s is too slow or locked: writes keep timing out, which stalls rollouts",
				env.DatabaseAddress), slowDatabaseFix(env))
	case env.DatabaseLatency > maxDatabaseLatency:
		return warningFinding(reasoncode.Degraded,
			fmt.Sprintf("the database %s is slow: each statement takes at least %s, which delays rollouts and the cache",
				env.DatabaseAddress, env.DatabaseLatency.Round(10*time.Millisecond)), slowDatabaseFix(env))
	}
	return nil
}

func slowDatabaseFix(env *checkInput) string {
	activity := "SHOW FULL PROCESSLIST"
	if env.dbInfo.PostgreSQL {
		activity = "pg_stat_activity"
	}
	return "check for locks or long transactions (" + activity + "), and check the database's disk, load and " +
		"network latency"
}

// maxCacheLag is how long a change may wait to be written to the database before the cache lag check fails. It matches
// the threshold of the FairleadCacheBehind alert.
const maxCacheLag = 30 * time.Second

func checkCacheLag(_ context.Context, env *checkInput) []Finding {
	if *env.CacheLag <= maxCacheLag {
		return nil
	}
	return errorFinding(reasoncode.Degraded,
		fmt.Sprintf("writes to the database %s are delayed by %s, so Spinnaker shows outdated data", env.DatabaseAddress,
			env.CacheLag.Round(time.Second)),
		slowDatabaseFix(env)+" (see docs/reference/problems.md#fairleadcachebehind)")
}
