package group

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/core/readiness"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/query"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// crash puts the workloads of the members into a crash loop.
func (w *fixture) crash(members ...string) {
	for _, member := range members {
		w.edit(member, func(c *fakeCluster) { c.behavior, c.crashingSince = crashingImage, time.Now() })
	}
}

// journalText returns everything that the journal stores.
func (w *fixture) journalText() (text string) {
	w.withLock(func() {
		for _, row := range w.journal {
			text += fmt.Sprint(row.Plan, string(row.EncryptedDetail), string(row.EncryptedOutput), row.Rollout)
		}
	})
	return text
}

// statusRead is the result of a status read of the Deployment "web". elapsed is fake time.
type statusRead struct {
	member, problem string
	health          *clouddriverv1.Health
	elapsed         time.Duration
}

func (w *fixture) readStatus(t *testing.T, holdTimeout time.Duration) statusRead {
	t.Helper()
	var output bytes.Buffer
	g, start := w.groups(), time.Now()
	outcome, health, err := g.Reader.CheckHealth(t.Context(), "shops", inNamespace("-o json get deployment web").op(),
		holdTimeout, &output)
	r := statusRead{health: health, problem: (&member.Result{Outcome: outcome, Err: err}).ErrorMessage(nil),
		elapsed: time.Since(start).Truncate(10 * time.Millisecond)}
	if output.Len() > 0 {
		r.member = fromJSON(output.String()).Annotation(query.MemberAnnotation)
	}
	if n := g.Reader.BufferedBytes.Load(); n != 0 {
		t.Errorf("%d buffered bytes were not released", n)
	}
	return r
}

func annotated(manifest, name, value string) string {
	o := fromJSON(manifest)
	annotations := map[string]any{}
	maps.Copy(annotations, o.NestedObject("metadata", "annotations"))
	annotations[name], o.NestedObject("metadata")["annotations"] = value, annotations
	return toJSON(o)
}

// database returns the manifest of a custom resource. It is not ready while its image is crashingImage.
func database(image string) string {
	return strings.Replace(workload("Database", "db", image), "apps/v1", "example.com/v1", 1)
}

func TestCheckHealth_UsesEachMembersPolicy(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.kubectl("*", applyWeb("1"))
		w.crash("shop-00", "shop-01", "shop-02")
		w.policies = map[string]readiness.Policy{"shop-02": {FailAfter: 3 * time.Second, MaxLogLines: 5}}
		r := w.readStatus(t, 0)
		if r.health.GetReason() != "crash loop in shop-00, shop-01 and shop-02" || len(r.health.GetLogLines()) > 0 ||
			r.health.GetState() != clouddriverv1.Health_STATE_UNSPECIFIED {
			t.Errorf("before the limit, got %+v", r)
		}
		r = w.readStatus(t, 5*time.Second)
		if r.elapsed != 3*time.Second || r.member != "shop-02" || !slices.Equal(r.health.GetLogLines(),
			[]string{crashLog}) || r.health.GetState() != clouddriverv1.Health_STATE_FAILED {
			t.Errorf("at the limit, got %+v", r)
		}
		expectText(t, r.health.GetReason(), `shop-02: pod "web-1": crash loop; not resolved within 3s`)
	})
}

func TestCheckHealth_HoldsUntilLastMemberIsHealthy(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.kubectl("*", applyWeb("1"))
		w.crash("shop-01", "shop-02")
		time.AfterFunc(time.Second, func() { w.setBehavior("shop-02", "") })
		time.AfterFunc(2*time.Second, func() { w.setBehavior("shop-01", "") })
		if r := w.readStatus(t, 5*time.Second); r != (statusRead{member: "shop-00", elapsed: 2 * time.Second}) {
			t.Errorf("got %+v", r)
		}
	})
}

func TestCheckHealth_EndsHoldWithoutFalseResult(t *testing.T) {
	runWithFixture(t, "disconnect", func(t *testing.T, w *fixture) {
		w.kubectl("*", applyWeb("1"))
		w.crash("shop-01")
		time.AfterFunc(time.Second, func() { w.setConnected("shop-01", false) })
		if r := w.readStatus(t, 5*time.Second); r.member != "shop-01" || r.health == nil || r.elapsed != time.Second {
			t.Errorf("want the last reading of shop-01, got %+v", r)
		}
		if r := w.readStatus(t, 5*time.Second); !strings.Contains(r.problem, "did not respond") || r.elapsed != 0 {
			t.Errorf("want an immediate error, got %+v", r)
		}
	})
	runWithFixture(t, "deletion", func(t *testing.T, w *fixture) {
		w.kubectl("*", applyWeb(crashingImage))
		time.AfterFunc(time.Second, func() { w.kubectl("*", inNamespace("delete deployment/web")) })
		if r := w.readStatus(t, 5*time.Second); !strings.Contains(r.problem, "NotFound") || r.elapsed != time.Second {
			t.Errorf("got %+v", r)
		}
	})
}

func TestCheckHealth_WatchesFewMembersOfLargeGroup(t *testing.T) {
	const members, watched = 1000, 16
	synctest.Test(t, func(t *testing.T) {
		w := newFixture(members)
		w.kubectl("*", applyWeb("1"))
		w.crash(registry.AccountNames(w.accounts[members/2:])...)
		var reads atomic.Int64
		w.intercept = func(string, *linkv1.Operation) (*linkv1.Outcome, string, error) {
			reads.Add(1)
			return nil, "", nil
		}
		r := w.readStatus(t, 5*time.Second)
		if r.health.GetReason() != "crash loop in shop-500, shop-501 and 498 more" || reads.Load() != members+watched {
			t.Errorf("got %d reads and %+v", reads.Load(), r)
		}
		// The member that fails first is watched, although it is the last one.
		w.policies = map[string]readiness.Policy{"shop-999": {FailAfter: 8 * time.Second}}
		if r := w.readStatus(t, 5*time.Second); r.member != "shop-999" || r.elapsed > 3*time.Second {
			t.Errorf("got %+v", r)
		}
	})
}

func TestRollout_FailsMembersAfterTheirLimit(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.specs[0].Waves, w.specs[0].MaxFailures = []groupspec.Wave{{Accounts: 3}}, 1
		policy := readiness.Policy{FailAfter: 12 * time.Second, MaxLogLines: 5}
		w.policies = map[string]readiness.Policy{"shop-00": policy, "shop-01": policy}
		w.crash("shop-00", "shop-01", "shop-02")
		s, start := deployStage(applyWeb("1")), time.Now()
		problem := w.rollOut(t, s)
		expectText(t, problem, "deployment web: crash loop; not resolved within 12s",
			" in shop-00 and shop-01; same reason in shop-02")
		expectText(t, s.log(), "waiting for 3 clusters: NotReady in shop-00, shop-01 and shop-02")
		if elapsed := time.Since(start).Truncate(time.Second); elapsed != policy.FailAfter {
			t.Errorf("the rollout failed after %s", elapsed)
		}
		expectText(t, w.journalText(), `"degraded":true`)
		if text := problem + s.log() + w.journalText(); strings.Contains(text, crashLog) {
			t.Errorf("a log line was reported or stored: %s", text)
		}
	})
}

func TestRollout_WaitsOnlyForCustomResourcesThatOptIn(t *testing.T) {
	patch := inNamespace(`patch database.example.com db --type merge --patch {"spec":{"template":{"image":"crash"}}}`)
	for wait, want := range map[string]struct{ problem, images string }{
		"true":  {".example.com db: Ready is False", "crash 1 1"},
		"false": {"", "crash crash crash"},
	} {
		manifest := func(image string) command {
			return applyCommand(annotated(database(image), readiness.WaitAnnotation, wait))
		}
		for name, change := range map[string]command{"apply": manifest(crashingImage), "patch": patch} {
			runWithFixture(t, name+"/"+wait, func(t *testing.T, w *fixture) {
				w.mustRollOut(t, deployStage(manifest("1")))
				expectText(t, w.rollOut(t, deployStage(change)), want.problem)
				w.expect(t, "database.example.com/n/db", want.images, imageField)
			})
		}
	}
}

func TestRollout_StoresNoStatusOfResourceWithSecret(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		manifest := strings.Replace(database(crashingImage), `"args"`, `"kind":"Secret","args"`, 1)
		s := deployStage(applyCommand(annotated(manifest, readiness.WaitAnnotation, "true")))
		expectText(t, w.rollOut(t, s), secretValue)
		for _, row := range w.journal {
			if text := row.Plan + string(row.EncryptedDetail) + s.log(); strings.Contains(text, secretValue) {
				t.Errorf("the status message was logged or stored: %s", text)
			}
		}
		expectText(t, w.journalText(), "details omitted")
	})
}

func TestRollout_RejectsInvalidAnnotationBeforeDryRun(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		invalid := annotated(workload("Deployment", "web", "1"), readiness.FailAfterAnnotation, "30")
		expectText(t, w.rollOut(t, deployStage(applyCommand(configMap("a", "1")), applyCommand(invalid))),
			`annotation fairlead.io/fail-after: invalid value "30"`, "nothing was changed")
		if len(w.dryRuns)+len(w.changed) > 0 {
			t.Errorf("got dry runs in %v and changes in %v", w.dryRuns, w.changed)
		}
	})
}
