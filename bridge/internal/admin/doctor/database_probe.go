package doctor

import (
	"context"
	"fmt"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// probeDatabase returns the errors that only a scratch table reveals. Target.Database alone decides whether the
// database is reachable, because a lock blocks the probe, but not a ping.
func probeDatabase(ctx context.Context, env *checkInput) []Finding {
	if env.DatabaseProbe == nil {
		return nil
	}
	probeTarget := *env.Target
	probeTarget.Database = env.DatabaseProbe
	probeTarget.WriteFailures = store.WriteFailures{} // The continuous checks report these.
	probe := newCheckInput(ctx, &probeTarget)

	switch err := probe.dbErr; {
	case err == nil:
		return withCheck(checkNameRights, checkPrivileges(ctx, probe))
	case env.dbErr != nil:
		return nil // The probe has failed for a reason that is listed.
	case store.IsDiskFull(err):
		if env.WriteFailures.DiskFull != nil {
			return nil
		}
		return withCheck(checkNameWritable, checkWritable(ctx, probe))
	case store.IsUnreachable(err):
		return withCheck(checkNameRights, errorFinding(reasoncode.Timeout,
			fmt.Sprintf("the database %s responds, but did not complete the test on a scratch table: %v",
				env.DatabaseAddress, err), slowDatabaseFix(env)))
	}
	return withCheck(checkNameReachable, checkDatabaseReachable(ctx, probe))
}

func withCheck(name string, findings []Finding) []Finding {
	for i := range findings {
		findings[i].Check = name
	}
	return findings
}
