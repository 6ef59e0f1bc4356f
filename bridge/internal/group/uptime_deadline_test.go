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

// startWithoutProbe makes each apply take delay, and start a container without a readiness probe.
func (w *fixture) startWithoutProbe(delay time.Duration, restartCount uint64) {
	w.intercept = func(member string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
		if op.GetApply() != nil {
			time.Sleep(delay)
			w.edit(member, func(c *fakeCluster) { c.startedAt, c.restartCount = time.Now(), restartCount })
		}
		return nil, "", nil
	}
}

func TestUptimeWait_FitsIntoTimeoutOfCommand(t *testing.T) {
	defaultWaves := groupspec.Default().Waves
	for name, c := range map[string]struct {
		waves               []groupspec.Wave
		timeout, startDelay time.Duration
		isShortened         bool
	}{
		"enough time":       {defaultWaves, 10 * time.Minute, time.Second, false},
		"a minute":          {defaultWaves, time.Minute, time.Second, false},
		"short timeout":     {defaultWaves, 8 * time.Second, 0, true},
		"with a short soak": {defaultWaves, 18 * time.Second, 0, true},
		"slow start":        {[]groupspec.Wave{{Accounts: 1}, {Share: 1}}, 20 * time.Second, 6 * time.Second, true},
		"batches":           {[]groupspec.Wave{{Share: 1, MaxConcurrent: 1}}, 12 * time.Second, time.Second, true},
		"one wave":          {nil, 8 * time.Second, 0, true},
		"explicit soak": {[]groupspec.Wave{{Accounts: 1, Soak: 30 * time.Second}, {Share: 1}}, 42 * time.Second, 0,
			true},
	} {
		runWithDefaults(t, name, func(t *testing.T, w *fixture) {
			w.specs[0].Waves = c.waves
			w.startWithoutProbe(c.startDelay, 0)
			ctx, cancel := context.WithTimeout(t.Context(), c.timeout)
			defer cancel()
			outcome, err := w.groups().Run(ctx, "shops", applyWeb("1").op(), call.Options{IsMutation: true}, io.Discard)
			if must.NoError(t, err); len(outcome.GetFailures()) > 0 {
				t.Fatalf("the command failed: %v", outcome)
			}
			w.expect(t, webKey, "1 1 1", imageField)
			warnings := strings.Count(strings.Join(outcome.GetWarnings(), ""), "without a readiness probe")
			isYoung := time.Since(w.clusters["shop-02"].startedAt) < 6*time.Second
			if (warnings == 1) != c.isShortened || isYoung && !c.isShortened {
				t.Errorf("got the warnings %q and a young container: %t", outcome.GetWarnings(), isYoung)
			}
		})
	}
}

func TestUptimeWait_ShortenedWaitStopsBadCanary(t *testing.T) {
	for name, prepare := range map[string]func(*fixture){
		"crash": func(w *fixture) {
			w.startWithoutProbe(0, 0)
			w.crashAfter(500*time.Millisecond, "shop-00")
		},
		"ready after a restart": func(w *fixture) { w.startWithoutProbe(0, 1) },
		"disconnected": func(w *fixture) {
			w.startWithoutProbe(0, 0)
			time.AfterFunc(500*time.Millisecond, func() { w.setConnected("shop-00", false) })
		},
	} {
		runWithDefaults(t, name, func(t *testing.T, w *fixture) {
			prepare(w)
			ctx, cancel := context.WithTimeout(t.Context(), 8*time.Second)
			defer cancel()
			_, problem := runOn(ctx, w.groups(), applyWeb("1").op(), true)
			expectText(t, problem, "timed out")
			w.expect(t, webKey, "1 - -", imageField)
		})
	}
}

func TestUptimeWait_FitsIntoReadinessTimeout(t *testing.T) {
	runWithDefaults(t, "five seconds", func(t *testing.T, w *fixture) {
		w.specs[0].ReadinessTimeout = 5 * time.Second
		w.startWithoutProbe(0, 0)
		_, problem := runOn(t.Context(), w.groups(), applyWeb("1").op(), true)
		expectText(t, problem, "")
		w.expect(t, webKey, "1 1 1", imageField)
	})
}

func TestTimeout_NamesTimeSpentSoaking(t *testing.T) {
	runWithDefaults(t, "slow last wave", func(t *testing.T, w *fixture) {
		w.clusters["shop-02"].behavior = crashingImage
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Second)
		defer cancel()
		_, problem := runOn(ctx, w.groups(), applyWeb("1").op(), true)
		expectText(t, problem, "the command timed out", "soak", "--timeout")
	})
}
