package group

import (
	"slices"
	"strings"
	"testing"
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestRollout_StopDuringSlowReadLeavesMemberUntouched(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.rules[0].Settle = 0
		reads := 0
		w.answers = func(member string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if member != "shop-01" || op.GetGet() == nil {
				return nil, "", nil
			}
			if reads++; reads == 2 { // The first read is in preflight, and the second one precedes the change.
				w.locked(func() { w.frozen["shops"] = "frozen" })
				time.Sleep(18 * time.Second)
			}
			return nil, "", nil
		}
		_, problem := w.run(t, applyOperation(manifestJSON("apps/v1", "Deployment", "shop")), true)
		if !slices.Equal(w.changed, []string{"shop-00"}) || !strings.Contains(problem, "the group is frozen") {
			t.Errorf("changed %v with error %q, want only the canary and the freeze", w.changed, problem)
		}
	})
}
