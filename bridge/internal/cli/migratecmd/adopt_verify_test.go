package migratecmd

import (
	"testing"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func TestAdopt_WaitsForCacheToCatchUp(t *testing.T) {
	for code, want := range map[string]bool{"CacheLagging": true, "CacheRepairPending": true, "AccessLost": false} {
		a := &adminv1.Account{State: "connected", Problem: "problem", ProblemCode: code, KindsLive: []string{"pod"}}
		if notReadyReason(a) == "" || needsOnlyTime(a) != want {
			t.Errorf("%s: reason = %q, pending = %t", code, notReadyReason(a), needsOnlyTime(a))
		}
	}
}
