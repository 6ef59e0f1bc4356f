package robustness

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv/fakekube"
)

func TestLostRows_DegradeAccountUntilRepaired(t *testing.T) {
	f := newRestoreFixture(t)
	f.replacePod() // The first comparisons end meanwhile.
	// The delay keeps the repair running until both bridges were asked.
	f.cluster.Fault(fakekube.Fault{Resource: "pods", Delay: 2 * time.Second})

	for _, table := range []string{"pod", "pod_rel", "replicaSet", "replicaSet_rel", "applications", "clusters"} {
		_, err := f.db.ExecContext(t.Context(), "TRUNCATE cats_v1_"+table)
		must.NoError(t, err)
	}
	f.awaitHealth("degraded", "CacheRepairPending")
	f.expectRepair()
}
