package groupapi

import (
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
)

func TestUnresolved_MatchesLaterSuccessOfSameResource(t *testing.T) {
	const web, replicaSet = "deployment/shop/web", "replicaset/shop/web-v003"
	for _, c := range []struct {
		name, halted, group, verb, target string
		startedAt                         int64
		resolved                          bool
	}{
		{"undo", web, "eu", "undo rollout", "deployment/shop/web", 2, true},
		{"redeploy", web, "eu", "deploy", "deployment/shop/web", 2, true},
		{"sync", web, "eu", "sync", "deployment/shop/web", 2, true},
		{"earlier deploy", web, "eu", "deploy", web, 0, false},
		{"other group", web, "us", "deploy", web, 2, false},
		{"other namespace", web, "eu", "deploy", "deployment/bank/web", 2, false},
		{"other name", web, "eu", "deploy", "deployment/shop/web-2", 2, false},
		{"scale", web, "eu", "scale", "deployment/shop/web", 2, false},
		{"next version", replicaSet, "eu", "deploy", "replicaset/shop/web-v004", 2, true},
		{"delete of that version", replicaSet, "eu", "delete", "replicaset/shop/web-v003", 2, true},
		{"delete of another version", replicaSet, "eu", "delete", "replicaset/shop/web-v001", 2, false},
	} {
		got := unresolvedRollouts(
			[]store.RolloutSummary{{Group: "eu", Verb: "deploy", TargetKey: c.halted, StartedAt: 1}},
			[]store.RolloutSummary{{Group: c.group, Verb: c.verb, TargetKey: c.target, StartedAt: c.startedAt}})
		if resolved := len(got) == 0; resolved != c.resolved {
			t.Errorf("%s: resolved = %t, want %t", c.name, resolved, c.resolved)
		}
	}
}

func TestUnresolved_ReportsNewestAttemptOnly(t *testing.T) {
	got := unresolvedRollouts([]store.RolloutSummary{
		{ID: "new", Group: "eu", Verb: "deploy", Target: "shop/Deployment web", StartedAt: 2},
		{ID: "old", Group: "eu", Verb: "deploy", Target: "shop/Deployment web", StartedAt: 1},
	}, nil)
	if len(got) != 1 || got[0].ID != "new" {
		t.Errorf("got %v, want only the newest attempt", got)
	}
}

func TestUnresolved_OmitsRollbackThatARedeployOvertook(t *testing.T) {
	const web = "shop/Deployment web"
	got := unresolvedRollouts([]store.RolloutSummary{
		{ID: journal.RollbackID("aborted"), Verb: store.RollbackVerb, Target: web, StartedAt: 3},
		{ID: "aborted", Verb: "deploy", Target: web, StartedAt: 1},
	}, []store.RolloutSummary{{Verb: "deploy", Target: web, StartedAt: 2}})
	if len(got) != 0 {
		t.Errorf("got %v, want no problem", got)
	}
}
