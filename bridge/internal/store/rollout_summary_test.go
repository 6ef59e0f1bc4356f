package store_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/rollout"
	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/bridge/internal/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func testPartialRolloutSummaries(t *testing.T, d *storetest.DB) {
	s, ctx := d.Open(t), t.Context()
	plan := func(phase rollout.Phase, reason string) string {
		text, err := json.Marshal(map[string]rollout.State{"rollout": {Members: []rollout.Member{
			{Phase: rollout.Healthy}, {Phase: phase, Problem: rollout.Problem{Reason: reason}}}}})
		must.NoError(t, err)
		return string(text)
	}
	for _, r := range []store.Rollout{
		{ID: "complete", State: "complete", Plan: plan(rollout.Healthy, "")},
		{ID: "stopped", State: "stopped", Plan: plan(rollout.Failed, "")},
		{ID: "failed", State: "partial", Plan: plan(rollout.Failed, "")},
		{ID: "skipped", State: "partial", Plan: plan(rollout.Skipped, "not connected")},
		{ID: "excluded", State: "partial", Plan: plan(rollout.Skipped, "failed earlier in this pipeline")},
		{ID: "legacy", State: "partial", Plan: `{"waves":[["a","b"]]}`},
	} {
		r.Group, r.Verb, r.Target, r.EncryptedCommand = "eu", "deploy", r.ID, []byte("command")
		must.NoError(t, s.CreateRollout(ctx, r))
	}
	targets := func(list []store.RolloutSummary, err error) string {
		must.NoError(t, err)
		var names []string
		for _, r := range list {
			names = append(names, r.Target)
		}
		slices.Sort(names)
		return strings.Join(names, " ")
	}
	for want, got := range map[string]string{
		"stopped": targets(s.HaltedRollouts(ctx, time.Hour, 10)),
		"complete excluded failed legacy skipped": targets(s.SucceededRollouts(ctx, 0)),
		"failed legacy stopped":                   targets(s.HaltedOrFailedRollouts(ctx, time.Hour, 10)),
		"complete skipped":                        targets(s.RolloutsWithoutFailures(ctx, 0)),
	} {
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
