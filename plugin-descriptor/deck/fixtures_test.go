package deck_test

import (
	"fmt"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

const (
	rolloutPath  = "/manifests/shops/store/fairlead-rollout_E1_S1"
	groupPath    = "/manifests/shops/store/fairlead-group"
	accountsPath = "/manifests/eu-1/store/fairlead-accounts"

	markup = `<img src=x> **bold** [link](/x)`
)

func newMembers(prefix, state string, count int) (members []*adminv1.Rollout_Member) {
	for i := range count {
		members = append(members, &adminv1.Rollout_Member{
			Account: fmt.Sprint(prefix, "-", i+1), State: state, Changed: state != "pending" && state != "skipped",
		})
	}
	return members
}

// newRollout returns a rollout to three clusters whose canary is soaking.
func newRollout() *adminv1.Rollout {
	image := &adminv1.Diff_Change{Path: "spec.containers[app].image", Before: "web:2.4.0", After: "web:2.4.1"}
	secret := &adminv1.Diff_Change{Path: "spec.containers[app].env[KEY].value", Type: "changed", Hidden: true}
	return &adminv1.Rollout{
		Id: "r1", Group: "shops", Verb: "deploy", Target: "shop/Deployment web", State: "running",
		Waves: []*adminv1.Rollout_Wave{
			{Members: newMembers("canary", "soaking", 1), SoakMs: 300_000, SoakLeftMs: 210_000},
			{Members: newMembers("eu", "pending", 2), MaxConcurrent: 1},
		},
		Diff: &adminv1.Diff{AccountCount: 3, Resources: []*adminv1.Diff_Resource{
			{Kind: "Deployment", Namespace: "shop", Name: "web", Variants: []*adminv1.Diff_Variant{
				{Action: "updated", AccountCount: 2, Changes: []*adminv1.Diff_Change{image}},
				{Also: true, AccountCount: 1, Accounts: []string{"eu-2"}, Changes: []*adminv1.Diff_Change{secret}},
			}},
			{Kind: "Service", Name: "web", Variants: []*adminv1.Diff_Variant{{Action: "unchanged", AccountCount: 3}}},
		}},
	}
}

// newRolledBack returns a rollout whose canary failed and was restored.
func newRolledBack() *adminv1.Rollout {
	r := newRollout()
	r.State, r.Reason = "stopped", "1 cluster failed"
	r.Waves[0].Members[0].State, r.Waves[0].Members[0].Reason = "failed", "crash loop"
	r.Rollback = &adminv1.Rollback{State: "complete", Automatic: true, Members: []*adminv1.Rollback_Member{{
		Account: "canary-1", State: "restored",
		Resources: []*adminv1.Rollback_Resource{{Kind: "ConfigMap", Name: "settings", State: "removed"}},
	}}}
	return r
}

func rolloutResponse(r *adminv1.Rollout) *clouddriverv1.GetDeckViewResponse {
	return &clouddriverv1.GetDeckViewResponse{View: &clouddriverv1.GetDeckViewResponse_Rollout{
		Rollout: &clouddriverv1.RolloutView{Rollout: r, ConsoleUrl: "https://fairlead.example/console/rollouts/r1"},
	}}
}

func problemResponse(code string) *clouddriverv1.GetDeckViewResponse {
	return &clouddriverv1.GetDeckViewResponse{View: &clouddriverv1.GetDeckViewResponse_Problem{
		Problem: &clouddriverv1.ViewProblem{ReasonCode: code, Message: "the server's explanation"},
	}}
}

func accountsResponse(notices ...*clouddriverv1.AccountsView_Notice) *clouddriverv1.GetDeckViewResponse {
	return &clouddriverv1.GetDeckViewResponse{View: &clouddriverv1.GetDeckViewResponse_Accounts{
		Accounts: &clouddriverv1.AccountsView{Notices: notices},
	}}
}

func (b browser) showRollout(r *adminv1.Rollout) {
	b.Helper()
	b.serve(rolloutPath, rolloutResponse(r))
	b.do("showStage()")
}
