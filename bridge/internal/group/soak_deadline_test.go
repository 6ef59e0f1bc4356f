package group

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestDefaultSoak_FitsIntoTimeoutOfCommand(t *testing.T) {
	defaultWaves := groupspec.Default().Waves
	for name, c := range map[string]struct {
		waves []groupspec.Wave
		// applyDuration is how long each member takes.
		timeout, applyDuration time.Duration
		minSoak, maxSoak       time.Duration
	}{
		"enough time":   {defaultWaves, 10 * time.Minute, time.Second, time.Minute, time.Minute},
		"short timeout": {defaultWaves, 50 * time.Second, 0, 20 * time.Second, 25 * time.Second},
		"no time left":  {defaultWaves, 6 * time.Second, 0, 0, 0},
		"slow waves": {[]groupspec.Wave{{Accounts: 1}, {Accounts: 2}}, 80 * time.Second, 20 * time.Second,
			time.Second, 10 * time.Second},
		"slow batches": {[]groupspec.Wave{{Accounts: 1}, {Share: 1, MaxConcurrent: 1}}, 80 * time.Second,
			20 * time.Second, time.Second, 10 * time.Second},
		"later soak": {[]groupspec.Wave{{Accounts: 1}, {Accounts: 2, Soak: 9 * time.Minute}}, 10 * time.Minute, 0,
			20 * time.Second, 30 * time.Second},
		"one wave": {nil, 50 * time.Second, 0, 20 * time.Second, 25 * time.Second},
	} {
		runWithDefaults(t, name, func(t *testing.T, w *fixture) {
			w.specs[0].Waves = c.waves
			w.intercept = func(_ string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
				if op.GetApply() != nil {
					time.Sleep(c.applyDuration)
				}
				return nil, "", nil
			}
			ctx, cancel := context.WithTimeout(t.Context(), c.timeout)
			defer cancel()
			outcome, err := w.groups().Run(ctx, "shops", applyWeb("1").op(), call.Options{IsMutation: true}, io.Discard)
			if must.NoError(t, err); len(outcome.GetFailures()) > 0 {
				t.Fatalf("the command failed: %v", outcome)
			}
			w.expect(t, webKey, "1 1 1", imageField)
			soak := w.newestRollout(t).Waves[0].Soak
			warned := strings.Contains(strings.Join(outcome.GetWarnings(), ""), "the default soak was shortened")
			if soak < c.minSoak || soak > c.maxSoak || warned != (soak < time.Minute) {
				t.Errorf("soaked for %s with the warnings %q, want %s to %s", soak, outcome.GetWarnings(), c.minSoak,
					c.maxSoak)
			}
		})
	}
	runWithDefaults(t, "a shortened soak finds a crash", func(t *testing.T, w *fixture) {
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Second)
		defer cancel()
		w.crashAfter(15*time.Second, "shop-00")
		_, problem := runOn(ctx, w.groups(), applyWeb("1").op(), true)
		expectText(t, problem, "shop-00: failed during the soak")
	})
}

func TestDefaultSoak_FitsIntoLimitOfGroup(t *testing.T) {
	runWithDefaults(t, "55 minutes", func(t *testing.T, w *fixture) {
		w.specs[0].Waves[1] = groupspec.Wave{Share: 1, Soak: 55*time.Minute - 10*time.Second}
		w.mustRollOut(t, deployStage(applyWeb("1")))
		if soak := w.newestRollout(t).Waves[0].Soak; soak != 10*time.Second {
			t.Errorf("soaked for %s, want 10s", soak)
		}
	})
}
