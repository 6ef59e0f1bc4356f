package group

import (
	"errors"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/revert"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestRollBack_DeniesTeamBeforeRecordingAnything(t *testing.T) {
	for name, c := range map[string]struct {
		limitedMembers int
		opts           revert.RollbackOptions
	}{
		"every member":  {3, revert.RollbackOptions{}},
		"one member":    {1, revert.RollbackOptions{}},
		"dry run":       {3, revert.RollbackOptions{DryRun: true}},
		"no wait":       {3, revert.RollbackOptions{NoWait: true}},
		"allow partial": {1, revert.RollbackOptions{AllowPartial: true}},
	} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			w.mustRollOut(t, deployStage(applyCommand(manifestJSON("rbac.authorization.k8s.io/v1", "ClusterRole", ""))))
			id := w.newestRollout(t).ID
			for i := range c.limitedMembers {
				w.restrict(i, &linkv1.Account{Namespaces: []string{"n"}})
			}
			ctx := call.WithCaller(t.Context(), call.Caller{User: "team", IsTeam: true})
			restorer := w.groups().Reverter
			go func() { _ = restorer.Run(t.Context()) }()
			_, err := restorer.RollBack(ctx, allVisible, "shops", c.opts)
			if !errors.Is(err, revert.ErrCannotRollBack) {
				t.Fatalf("got %v, want a denial", err)
			}
			expectText(t, err.Error(), "shop-00", "limits team roles", "ask an operator")
			record, err := restorer.Journal.FindRecord(t.Context(), journal.RollbackID(id))
			if must.NoError(t, err); record != nil {
				t.Errorf("the journal has the rollback %+v", record.Summary.Rollback)
			}
			w.expectIdleSync(t)
		})
	}
}

func TestRollBack_AllowsTeamWithinNamespaces(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployStage(applyWeb("1")))
		w.mustRollOut(t, deployStage(applyWeb("2")))
		w.restrict(0, &linkv1.Account{Namespaces: []string{"n"}})
		ctx := call.WithCaller(t.Context(), call.Caller{User: "team", IsTeam: true})
		_, err := w.groups().Reverter.RollBack(ctx, allVisible, "shops", revert.RollbackOptions{})
		must.NoError(t, err)
		w.expect(t, webKey, "1 1 1", imageField)
	})
}
