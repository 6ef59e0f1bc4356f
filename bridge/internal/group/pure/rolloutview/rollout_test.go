package rolloutview

import (
	"testing"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func TestDescribeSoak_ReportsFailedWaveOfRunningRollout(t *testing.T) {
	for state, want := range map[string]string{"failed": "1m0s, not completed", "progressing": "1m0s, not started"} {
		wave := &adminv1.Rollout_Wave{SoakMs: 60000, SoakLeftMs: 60000,
			Members: []*adminv1.Rollout_Member{{State: "failed"}, {State: state}}}
		if got := DescribeSoak(&adminv1.Rollout{State: "running"}, wave); got != want {
			t.Errorf("%s: got %q, want %q", state, got, want)
		}
	}
}
