package group

import (
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/group/revert"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestRollBack_SkipsRepeatedDeployDespiteStatusWrites(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.release(t, "1", "2")
		w.intercept = func(member string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if op.GetApply() != nil {
				w.edit(member, func(*fakeCluster) {}) // A status write changes only the resourceVersion.
			}
			return nil, "", nil
		}
		w.release(t, "2")
		w.intercept = nil
		expectText(t, w.rollBack(t, revert.RollbackOptions{}), "rolled back 3 of 3")
		w.expect(t, webKey, "1 1 1", imageField)
	})
}
