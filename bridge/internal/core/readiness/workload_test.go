package readiness

import (
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/internal/health"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func parseObject(t *testing.T, text string) (object map[string]any) {
	t.Helper()
	must.NoError(t, yaml.Unmarshal([]byte(text), &object))
	return object
}

// deployment returns a Deployment of generation 2 with one replica.
func deployment(t *testing.T, annotations, status string) map[string]any {
	t.Helper()
	return parseObject(t, "{apiVersion: apps/v1, kind: Deployment, spec: {replicas: 1}, "+
		"metadata: {name: web, generation: 2, annotations: {"+annotations+"}}, status: {"+status+"}}")
}

const (
	unreadyStatus = "observedGeneration: 2, replicas: 1, updatedReplicas: 1"
	readyStatus   = unreadyStatus + ", readyReplicas: 1, availableReplicas: 1"
	crashReason   = `pod "web-1" and 2 more, container "app": crash loop, last exit code 1`
)

func crashLoop(age time.Duration) *linkv1.Cause {
	return &linkv1.Cause{Pod: "web-1", PodCount: 3, Container: "app", Message: "crash loop, last exit code 1",
		AgeMs: uint64(age.Milliseconds()), LogLines: []string{"first", "second", "third"}}
}

func TestAssess_FailsWhenACauseReachesTheLimit(t *testing.T) {
	type causes = []*linkv1.Cause
	scaling := &linkv1.Cause{Message: "waiting for a node", AgeMs: math.MaxUint64, Transient: true}
	for name, c := range map[string]struct {
		limit       time.Duration
		annotations string
		causes      causes
		want        health.State
		failsIn     time.Duration
		reason      string
	}{
		"off by default": {causes: causes{crashLoop(time.Hour)}, reason: crashReason},
		"before the limit": {limit: time.Minute, causes: causes{crashLoop(45 * time.Second)},
			failsIn: 15 * time.Second, reason: crashReason},
		"at the limit": {limit: time.Minute, causes: causes{crashLoop(time.Minute)}, want: health.Failed,
			reason: crashReason + "; not resolved within 1m (bridge setting health.failAfter)"},
		"oldest persistent cause": {limit: time.Hour, want: health.Failed,
			causes: causes{crashLoop(time.Second), scaling, {Message: "quota exceeded", AgeMs: math.MaxUint64}},
			reason: "quota exceeded; not resolved within 1h (bridge setting health.failAfter)"},
		"transient cause": {limit: time.Second, causes: causes{scaling}, reason: "waiting for a node"},
		"annotation": {limit: time.Hour, annotations: "fairlead.io/fail-after: 30s",
			causes: causes{crashLoop(time.Minute)}, want: health.Failed,
			reason: crashReason + "; not resolved within 30s (annotation fairlead.io/fail-after)"},
		"annotation turns it off": {limit: time.Second, annotations: "fairlead.io/fail-after: 0s",
			causes: causes{crashLoop(time.Hour)}, reason: crashReason},
		"invalid annotation": {limit: time.Hour, annotations: "fairlead.io/fail-after: soon",
			causes: causes{crashLoop(time.Minute)}, failsIn: 59 * time.Minute,
			reason: crashReason + ` (ignored annotation fairlead.io/fail-after: invalid value "soon": use a duration such as "30s" or "5m", or "0s" to turn it off)`},
	} {
		got := Policy{FailAfter: c.limit}.Assess(deployment(t, c.annotations, unreadyStatus), c.causes)
		if got.State != c.want || got.Reason != c.reason || got.TimeUntilFailure != c.failsIn ||
			got.OverridesClouddriver != (c.want == health.Failed) {
			t.Errorf("%s: got %+v, want %+v", name, got, c)
		}
		if want := name != "transient cause"; got.IsDegraded != want {
			t.Errorf("%s: IsDegraded is %t, want %t", name, got.IsDegraded, want)
		}
		if want := strings.TrimPrefix(c.reason, `pod "web-1" and 2 more, `); got.Summary != want {
			t.Errorf("%s: got summary %q, want %q", name, got.Summary, want)
		}
	}
}

func TestAssess_IgnoresCausesThatDoNotApply(t *testing.T) {
	deleted := deployment(t, "", unreadyStatus)
	mapField(deleted, "metadata")["deletionTimestamp"] = "2026-01-01T00:00:00Z"
	for name, object := range map[string]map[string]any{
		"completed Job": parseObject(t,
			`{apiVersion: batch/v1, kind: Job, status: {succeeded: 1, conditions: [{type: Complete, status: "True"}]}}`),
		"previous revision": deployment(t, "", "observedGeneration: 1"),
		"deleted":           deleted,
	} {
		got := Policy{FailAfter: time.Second}.Assess(object, []*linkv1.Cause{crashLoop(time.Hour)})
		if got.Status != health.Check(object) || got.State == health.Failed || got.OverridesClouddriver ||
			got.TimeUntilFailure != 0 {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}

func TestAssess_AddsCausesToAFailureOfKubernetes(t *testing.T) {
	object := deployment(t, "",
		unreadyStatus+`, conditions: [{type: Progressing, status: "False", reason: ProgressDeadlineExceeded}]`)
	got := Policy{}.Assess(object, []*linkv1.Cause{crashLoop(time.Hour)})
	if got.State != health.Failed || got.OverridesClouddriver || got.Reason != health.Check(object).Reason+"; "+
		crashReason {
		t.Errorf("got %+v", got)
	}
}

func TestAssess_OverridesAReadyWorkloadThatHasCauses(t *testing.T) {
	young := &linkv1.Cause{Message: "young", Transient: true, ResolvesInMs: 4000}
	for name, c := range map[string]struct {
		other              *linkv1.Cause
		want               health.State
		healthyIn, failsIn time.Duration
	}{
		"young":  {other: young, healthyIn: 4 * time.Second},
		"exited": {other: crashLoop(time.Second), failsIn: 59 * time.Second},
		"between crashes": {other: &linkv1.Cause{AgeMs: 58000, ResolvesInMs: 9000},
			healthyIn: 9 * time.Second, failsIn: 2 * time.Second},
		"at the limit": {other: &linkv1.Cause{AgeMs: 60000, ResolvesInMs: 9000}, want: health.Failed},
	} {
		got := Policy{FailAfter: time.Minute}.Assess(deployment(t, "", readyStatus), []*linkv1.Cause{c.other, young})
		if got.State != c.want || !got.OverridesClouddriver || got.TimeUntilHealthy != c.healthyIn ||
			got.TimeUntilFailure != c.failsIn || got.Reason == "" {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}

func TestAssess_WaitsForMinReadySecondsOfAStatefulSet(t *testing.T) {
	set := parseObject(t, "{apiVersion: apps/v1, kind: StatefulSet, metadata: {generation: 1}, "+
		"spec: {minReadySeconds: 30}, status: {observedGeneration: 1, replicas: 1, readyReplicas: 1, currentReplicas: 1}}")
	if got := (Policy{}).Assess(set, nil); got.Reason != "0 of 1 pods are available" || !got.OverridesClouddriver {
		t.Errorf("with a ready pod, got %+v", got)
	}
	mapField(set, "status")["availableReplicas"] = 1
	if got := (Policy{}).Assess(set, nil); got.State != health.Healthy || got.OverridesClouddriver {
		t.Errorf("with an available pod, got %+v", got)
	}
}

func TestAssess_OverridesARunningPodThatIsNotReady(t *testing.T) {
	pod := parseObject(t, "{apiVersion: v1, kind: Pod, status: {phase: Running}}")
	causes := []*linkv1.Cause{crashLoop(time.Minute)}
	for limit, want := range map[time.Duration]health.State{
		0: health.Progressing, time.Hour: health.Progressing, time.Minute: health.Failed,
	} {
		if got := (Policy{FailAfter: limit}).Assess(pod, causes); got.State != want ||
			!got.OverridesClouddriver {
			t.Errorf("limit %s: got %+v", limit, got)
		}
	}
}

func TestAssess_ReturnsLogLinesOnlyIfEnabled(t *testing.T) {
	for count, want := range map[uint32][]string{0: nil, 2: {"second", "third"}, 9: {"first", "second", "third"}} {
		got := Policy{MaxLogLines: count}.Assess(deployment(t, "", unreadyStatus), []*linkv1.Cause{crashLoop(0)})
		if !slices.Equal(got.LogLines, want) || got.Reason != crashReason {
			t.Errorf("%d lines: got %+v", count, got)
		}
	}
}

func TestAssess_BoundsTextFromTheCluster(t *testing.T) {
	text := strings.Repeat("\x1b[2J\n\xff", 10_000)
	cause := &linkv1.Cause{Pod: text, Container: text, Message: text}
	queue := parseObject(t, `{apiVersion: example.com/v1, kind: Queue, metadata: {annotations: {fairlead.io/wait: "true"}}}`)
	queue["status"] = map[string]any{"conditions": []any{map[string]any{"type": "Ready", "message": text}}}
	for _, object := range []map[string]any{deployment(t, "", unreadyStatus), queue} {
		reason := Policy{}.Assess(object, slices.Repeat([]*linkv1.Cause{cause}, 100)).Reason
		if length := len([]rune(reason)); length == 0 || length > 3000 || strings.ContainsAny(reason, "\x1b\n") {
			t.Errorf("%s: the reason has %d characters: %.80q", object["kind"], length, reason)
		}
	}
}

func TestAssess_AppliesOnlyTheAnnotationToAWaitingWorkload(t *testing.T) {
	quota := &linkv1.Cause{Message: "quota exceeded", Waiting: true, AgeMs: uint64(time.Hour.Milliseconds())}
	for name, c := range map[string]struct {
		annotations string
		causes      []*linkv1.Cause
		want        health.State
		failsIn     time.Duration
	}{
		"setting":    {causes: []*linkv1.Cause{quota}, want: health.Progressing},
		"annotation": {annotations: "fairlead.io/fail-after: 1h", causes: []*linkv1.Cause{quota}, want: health.Failed},
		"setting and a younger crash loop": {causes: []*linkv1.Cause{quota, crashLoop(time.Minute)},
			want: health.Progressing, failsIn: 4 * time.Minute},
	} {
		got := Policy{FailAfter: 5 * time.Minute}.Assess(deployment(t, c.annotations, unreadyStatus), c.causes)
		if got.State != c.want || got.TimeUntilFailure != c.failsIn || !strings.Contains(got.Reason, quota.Message) {
			t.Errorf("%s: got %+v, want %+v", name, got, c)
		}
	}
}

func TestAssess_GivesAChangeTheFullProgressDeadline(t *testing.T) {
	const exceeded = `, conditions: [{type: Progressing, status: "False", reason: ProgressDeadlineExceeded}]`
	noProgress := func(age time.Duration) *linkv1.Cause {
		return &linkv1.Cause{Type: linkv1.Cause_TYPE_NO_PROGRESS, Transient: true, AgeMs: uint64(age.Milliseconds())}
	}
	recentChange := []*linkv1.Cause{noProgress(time.Minute)}
	for name, c := range map[string]struct {
		status  string
		causes  []*linkv1.Cause
		want    health.State
		failsIn time.Duration
	}{
		"after the change": {unreadyStatus, recentChange, health.Progressing, 9 * time.Minute},
		"pods are ready":   {readyStatus, recentChange, health.Progressing, 9 * time.Minute},
		"crash loop": {unreadyStatus, []*linkv1.Cause{crashLoop(time.Minute), noProgress(time.Minute)},
			health.Progressing, 4 * time.Minute},
		"at the deadline": {unreadyStatus, []*linkv1.Cause{noProgress(10 * time.Minute)}, health.Failed, 0},
		"no change":       {unreadyStatus, nil, health.Failed, 0},
	} {
		got := Policy{FailAfter: 5 * time.Minute}.Assess(deployment(t, "", c.status+exceeded), c.causes)
		if got.State != c.want || got.TimeUntilFailure != c.failsIn || strings.Contains(got.Reason, "unknown cause") {
			t.Errorf("%s: got %+v, want %+v", name, got, c)
		}
	}
}
