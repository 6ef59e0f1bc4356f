package agentupgrade

import (
	"testing"
	"testing/synctest"

	"github.com/fairlead/fairlead/internal/release"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

const (
	earlierBuild = "v1.5.0-dev.20260101000000-gffffffffffff"
	laterBuild   = "v1.5.0-dev.20260102000000-gaaaaaaaaaaaa"
	// siblingBuild has a commit from the same second as laterBuild, as after a rebase.
	siblingBuild = "v1.5.0-dev.20260102000000-gbbbbbbbbbbbb"
	finalBuild   = "v1.5.0+cccccccccccc"
)

func imageOf(build string) string {
	repository, _ := splitImage(oldImage)
	return repository + ":" + release.Build(build).Tag()
}

func TestPlan_TellsBuildsApart(t *testing.T) {
	for _, c := range []struct{ name, agent, bridge, requested, want, target string }{
		{"earlier build", earlierBuild, laterBuild, "", "pending", laterBuild},
		{"same build", laterBuild, laterBuild, "", "current", laterBuild},
		{"later build", laterBuild, earlierBuild, "", "current", earlierBuild},
		{"same second", siblingBuild, laterBuild, "", "pending", laterBuild},
		{"uncommitted changes", laterBuild + ".dirty-00000001", laterBuild, "", "pending", laterBuild},
		{"development build before the release", laterBuild, finalBuild, "", "pending", finalBuild},
		{"release after the development build", finalBuild, laterBuild, "", "current", laterBuild},
		{"same release", finalBuild, finalBuild, "", "current", finalBuild},
		{"release from another commit", "v1.5.0+dddddddddddd", finalBuild, "", "skipped/Mismatch", finalBuild},
		{"previous release without a commit", "v1.4.0", laterBuild, "", "pending", laterBuild},
		{"rollback to an earlier build", laterBuild, laterBuild, earlierBuild, "pending", earlierBuild},
		{"rollback to a reported version", finalBuild, finalBuild, "v1.4.0+eeeeeeeeeeee", "pending", "1.4.0"},
		{"requested release without a commit", finalBuild, finalBuild, "1.5.0", "current", finalBuild},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f, u := newFakeCluster()
				u.BridgeVersion, f.agents[0].Version, f.agents[1].Version = c.bridge, c.agent, c.agent
				f.deployment.Spec.Template = podTemplate(imageOf(c.agent))
				plan, err := u.Plan(t.Context(), &adminv1.PlanAgentUpgradeRequest{Version: c.requested})
				must.NoError(t, err)
				if got := plan.GetAgents(); len(got) != 1 || describe(got[0]) != c.want ||
					got[0].GetImage() != imageOf(c.target) {
					t.Errorf("got %v, want %s with the image %s", got, c.want, imageOf(c.target))
				}
			})
		})
	}
}
