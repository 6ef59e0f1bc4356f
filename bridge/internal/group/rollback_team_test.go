package group

import (
	"fmt"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/group/restore"
	"github.com/fairlead/fairlead/bridge/internal/operations/call"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestRollBack_DeniedForTeamKeepsDesiredState(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployStage(applyCommand(manifestJSON("rbac.authorization.k8s.io/v1", "ClusterRole", ""))))
		for i := range w.accounts {
			w.restrict(i, &linkv1.Account{Namespaces: []string{"n"}})
		}
		ctx := call.WithCaller(t.Context(), call.Caller{User: "team", IsTeam: true})
		status, err := w.groups().Restorer.RollBack(ctx, allVisible, "shops", restore.RollbackOptions{})
		must.NoError(t, err)
		expectText(t, fmt.Sprint(status.Rollback), "limits team roles")
		w.expectIdleSync(t)
	})
}
