package store_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func testPartialRolloutSummaries(t *testing.T, d *storetest.DB) {
	s, ctx := d.Open(t), t.Context()
	plan := func(phase rollout.Phase, code reasoncode.Code, reason string) string {
		text, err := json.Marshal(map[string]rollout.State{"rollout": {Members: []rollout.Member{
			{Phase: rollout.Healthy}, {Phase: phase, Problem: rollout.Problem{ReasonCode: code, Reason: reason}}}}})
		must.NoError(t, err)
		return string(text)
	}
	running := func(code reasoncode.Code, reason string) string {
		text, err := json.Marshal(map[string]rollout.State{"rollout": {ReasonCode: code, Reason: reason}})
		must.NoError(t, err)
		return string(text)
	}
	for _, r := range []store.Rollout{
		{ID: "complete", State: "complete", Plan: plan(rollout.Healthy, "", "")},
		{ID: "stopped", State: "stopped", Plan: plan(rollout.Failed, "", "")},
		{ID: "failed", State: "partial", Plan: plan(rollout.Failed, "", "")},
		{ID: "skipped", State: "partial", Plan: plan(rollout.Skipped, reasoncode.Disconnected,
			`failed earlier in this pipeline, "reasonCode":"FailedEarlier"`)},
		{ID: "reworded", State: "partial", Plan: plan(rollout.Skipped, reasoncode.FailedEarlier, "any text")},
		{ID: "paused", State: "running", Plan: running(reasoncode.Paused, "any text")},
		{ID: "waiting", State: "running", Plan: running(reasoncode.WaitingForRollout, "paused")},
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
		"paused stopped":                   targets(s.HaltedRollouts(ctx, time.Hour, 10)),
		"complete failed reworded skipped": targets(s.SucceededRollouts(ctx, 0)),
		"failed paused stopped":            targets(s.HaltedOrFailedRollouts(ctx, time.Hour, 10)),
		"complete skipped":                 targets(s.RolloutsWithoutFailures(ctx, 0)),
	} {
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
