package rollback

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/proto/link"
)

// object returns the JSON of an object named "web". metadata and fields are lists of JSON members, and may be empty.
func object(kind, uid, metadata, fields string) string {
	apiVersion := cmp.Or(map[string]string{"Deployment": "apps/v1", "StatefulSet": "apps/v1", "Job": "batch/v1"}[kind],
		"v1")
	return fmt.Sprintf(`{"apiVersion":%q,"kind":%q,"metadata":{"name":"web","uid":%q,"resourceVersion":"9"%s}%s}`,
		apiVersion, kind, uid, strings.TrimSuffix(","+metadata, ","), strings.TrimSuffix(","+fields, ","))
}

func web(image string, replicas int) string {
	return object("Deployment", "1", "", fmt.Sprintf(`"spec":{"replicas":%d,"template":{"image":%q}}`, replicas, image))
}

func database(replicas int, policy string) string {
	return object("StatefulSet", "1", "", fmt.Sprintf(`"spec":{"replicas":%d,"volumeClaimTemplates":[{}],`+
		`"persistentVolumeClaimRetentionPolicy":{%q:"Delete"}}`, replicas, policy))
}

const unknown = "unknown"

func newChange(before, after string, intent Intent) Change {
	ref := decode([]byte(cmp.Or(before, after))).Ref()
	outcomes := []Outcome{{Ref: ref, After: []byte(after)}}
	if after == unknown {
		outcomes = nil
	}
	return Changes([]Entry{{Ref: ref, Before: []byte(before), Intent: intent}}, outcomes, Period{})[0]
}

func TestDecide_ChoosesActionFromThreeVersions(t *testing.T) {
	scale, apply := Intent{Replicas: new(int32(5))}, Intent{Manifest: []byte(`{"spec":{"replicas":5,"template":{"image":"2"}}}`)}
	service := func(metadata, spec string) string { return object("Service", "1", metadata, `"spec":{`+spec+`}`) }
	for name, c := range map[string]struct {
		before, after, live string
		intent              Intent
		action              Action
		state               ObjectState
		// patch is the expected patch without its preconditions.
		patch string
	}{
		"restores": {before: web("1", 2), after: web("2", 5), live: web("2", 5), action: Update, state: Restored,
			patch: `{"spec":{"replicas":2,"template":{"image":"1"}}}`},
		"keeps an autoscaler's replicas": {before: web("1", 2), after: web("2", 5), live: web("2", 9), action: Update,
			state: Restored, patch: `{"spec":{"template":{"image":"1"}}}`},
		"completes a manual undo": {before: web("1", 2), after: web("2", 5), live: web("1", 5), action: Update,
			state: Restored, patch: `{"spec":{"replicas":2}}`},
		"already restored": {before: web("1", 2), after: web("2", 2), live: web("1", 2), state: Restored},
		"newer image":      {before: web("1", 2), after: web("2", 2), live: web("3", 2), state: Skipped},
		"newer scale": {before: web("1", 2), after: web("1", 5), live: web("1", 9), intent: scale,
			state: Skipped},
		"newer scale after a patch": {before: web("1", 2), after: web("1", 5), live: web("1", 9), state: Skipped},
		"keeps what a controller rewrote": {before: service("", `"port":1,"ip":"a"`), action: Update, state: Restored,
			after: service("", `"port":2,"ip":"a"`), live: service("", `"port":2,"ip":"b"`), patch: `{"spec":{"port":1}}`},
		"deleted since": {before: web("1", 2), after: web("2", 2), state: Skipped},
		"newer key": {before: object("Secret", "1", "", `"data":{"a":"1"}`), after: object("Secret", "1", "", `"data":{"a":"2"}`),
			live: object("Secret", "1", "", `"data":{"a":"2","b":"3"}`), action: Update, state: Restored,
			patch: `{"data":{"a":"1"}}`},
		"created, then filled": {after: object("Secret", "1", "", ""), state: Kept,
			live: object("Secret", "1", "", `"data":{"b":"3"}`)},
		"keeps what controllers added": {before: service("", `"port":1`), after: service(`"labels":{"new":"1"}`, `"port":2`),
			live:   service(`"labels":{"new":"1","other":"1"},"finalizers":["lb"]`, `"port":2,"ip":"10.0.0.1"`),
			action: Update, state: Restored, patch: `{"metadata":{"labels":{"new":null}},"spec":{"port":1}}`},

		"removes":              {after: web("2", 2), live: web("2", 9), action: Remove, state: Removed},
		"created, then edited": {after: web("2", 2), live: web("3", 2), state: Skipped},
		"created claim": {after: object("PersistentVolumeClaim", "1", "", ""),
			live: object("PersistentVolumeClaim", "1", "", ""), state: Kept},
		"removal deletes claims": {after: database(1, "whenDeleted"), live: database(1, "whenDeleted"), state: Kept},
		"scale-down deletes claims": {before: database(1, "whenScaled"), after: database(5, "whenScaled"),
			live: database(5, "whenScaled"), intent: scale, action: Update, state: Failed},

		"creates":           {before: web("1", 2), action: Create, state: Restored},
		"name taken":        {before: web("1", 2), live: object("Deployment", "2", "", ""), state: Skipped},
		"deleted namespace": {before: object("Namespace", "1", "", ""), state: Failed},
		"recreated Job": {before: object("Job", "1", "", ""), after: object("Job", "2", "", ""),
			live: object("Job", "2", "", ""), state: Kept},

		"unknown, not applied": {before: web("1", 2), after: unknown, live: web("1", 2), intent: apply},
		"unknown, applied": {before: web("1", 2), after: unknown, live: web("2", 9), intent: apply, action: Update,
			state: Restored, patch: `{"spec":{"template":{"image":"1"}}}`},
		"unknown, overwritten": {before: web("1", 2), after: unknown, live: web("3", 5), intent: apply,
			state: Skipped},
		"unknown, scaled": {before: web("1", 2), after: unknown, live: web("1", 5), intent: scale, action: Update,
			state: Restored, patch: `{"spec":{"replicas":2}}`},
		"unknown, patched": {before: web("1", 2), after: unknown, live: web("2", 2), action: Update, state: Restored,
			intent: Intent{PatchType: "json", Patch: `[{"op":"replace","path":"/spec/template/image","value":"2"}]`},
			patch:  `{"spec":{"template":{"image":"1"}}}`},
		"unknown undo": {before: web("1", 2), after: unknown, live: web("0", 2), state: Skipped},
	} {
		t.Run(name, func(t *testing.T) {
			change, live := newChange(c.before, c.after, c.intent), decode([]byte(c.live))
			d := change.Decide(live, false)
			if d.Action != c.action || d.State != c.state {
				t.Fatalf("got %+v, want action %d and state %q", d, c.action, c.state)
			}
			if d.Action != Update {
				return
			}
			want := ""
			if c.patch != "" {
				want = string(encode(withPreconditions(decode([]byte(c.patch)), live)))
			}
			if got := string(change.UpdateOperation(live, d.Target).GetPatch().GetPatch()); got != want {
				t.Errorf("got the patch %s, want %s", got, want)
			}
		})
	}
}

// Without a last applied manifest, only the annotations themselves have the provenance.
func TestDecide_RestoresProvenanceOnlyWithAChange(t *testing.T) {
	const annotation = "provenance.spinnaker.io/execution-id"
	release := func(image, execution string) string {
		return object("Deployment", "1", fmt.Sprintf(`"annotations":{%q:%q}`, annotation, execution),
			fmt.Sprintf(`"spec":{"template":{"image":%q}}`, image))
	}
	intent := Intent{Manifest: []byte(release("2", "B")), IsServerSide: true}
	change := newChange(release("1", "A"), release("2", "B"), intent)

	if d := change.Decide(decode([]byte(release("2", "C"))), false); d.Action != Update ||
		d.Target.Annotation(annotation) != "A" {
		t.Errorf("after a rerun, got %+v", d)
	}
	if d := change.Decide(decode([]byte(release("1", "C"))), false); d.Action != NoAction || d.State != Restored {
		t.Errorf("after a deploy of the earlier release, got %+v", d)
	}
}

// After a patch, or without the annotation, a smaller manifest would keep the fields that it has dropped.
func TestUpdateOperation_RestoresOversizedObjectWithApply(t *testing.T) {
	oversized := fmt.Sprintf(`"annotations":{%q:"true"}`, link.OversizedAnnotation)
	manifest := object("ConfigMap", "1", "", `"data":{"a":"2"}`)
	small := fmt.Sprintf(`"annotations":{%q:%q}`, kube.LastAppliedAnnotation, manifest)
	before := object("ConfigMap", "1", oversized, `"data":{"a":"1","b":"1"}`)

	for name, metadata := range map[string]string{"oversized": oversized, "small": small} {
		after := object("ConfigMap", "1", metadata, `"data":{"a":"2"}`)
		change := newChange(before, after, Intent{Manifest: []byte(manifest), Applies: true})

		op := change.UpdateOperation(decode([]byte(after)), decode([]byte(before)))

		restored := decode(op.GetApply().GetManifests())
		if restored.Annotation(link.OversizedAnnotation) != "true" || len(restored.NestedObject("data")) != 2 {
			t.Errorf("after the %s manifest, got %v, want an apply with the annotation and all data", name, op)
		}
	}
}

func TestUses_MatchesKindAndName(t *testing.T) {
	settings := decode([]byte(object("ConfigMap", "7", "", "")))
	for other, want := range map[string]bool{
		object("Deployment", "1", "", `"spec":{"volumes":[{"configMap":{"name":"web"}}]}`):                 true,
		object("Deployment", "1", "", `"spec":{"volumes":[{"name":"web","secret":{"secretName":"web"}}]}`): false,
	} {
		if got := Uses(decode([]byte(other)), settings.Ref()); got != want {
			t.Errorf("%s: got %t", other, got)
		}
	}
}

func TestCodec_RejectsOversizedValue(t *testing.T) {
	if _, err := NewCodec().Encode(strings.Repeat("x", MaxDecodedBytes)); !errors.Is(err, ErrTooLarge) {
		t.Errorf("got %v, want ErrTooLarge", err)
	}
}

func TestOmitObjects_KeepsSummary(t *testing.T) {
	report := Report{State: Complete, Members: []MemberResult{{State: MemberRestored,
		Objects: []ObjectResult{{State: Kept}, {State: Removed}}}}}
	for range 2 {
		report.OmitObjects(func(ObjectResult) bool { return true })
		if got := report.Summary(); !strings.HasSuffix(got, ", 1 resource kept") || len(report.Members[0].Objects) > 0 {
			t.Errorf("got %q for %+v", got, report)
		}
	}
}

func TestPredictBlockingPods_KeepsPodOfEarlierUpdate(t *testing.T) {
	set := object("StatefulSet", "1", "", `"status":{"replicas":2,"updatedReplicas":1,"updateRevision":"b"}`)
	c := newChange(set, unknown, Intent{})
	c.period.Start = time.Date(2026, 6, 1, 0, 0, 0, 0, time.UTC)
	for day, want := range map[string]string{"2026-05-31": "it existed before the rollout", "2026-06-01": ""} {
		pod := decode([]byte(`{"kind":"Pod","metadata":{"name":"web-0","ownerReferences":[{"uid":"1"}],` +
			`"labels":{"controller-revision-hash":"a"},"creationTimestamp":"` + day + `T00:00:00Z"}}`))
		if got := c.PredictBlockingPods(c.before, []kube.Object{pod}); len(got) != 1 || got[0].Objection != want {
			t.Errorf("%s: got %+v", day, got)
		}
	}
}

func TestBlockingPods_BlockOnlyRollingUpdate(t *testing.T) {
	pods := []kube.Object{decode([]byte(`{"kind":"Pod","metadata":{"name":"web-0","ownerReferences":[{"uid":"1"}],` +
		`"labels":{"controller-revision-hash":"broken"}}}`))}
	for strategy, want := range map[string]int{"RollingUpdate": 1, "OnDelete": 0, "Recreate": 0} {
		c := newChange(object("StatefulSet", "1", "", `"spec":{"updateStrategy":{"type":"`+strategy+`"}}`), unknown, Intent{})
		if got := c.BlockingPods(c.before, pods); len(got) != want {
			t.Errorf("%s: got %+v, want %d pods", strategy, got, want)
		}
		if got := c.PredictBlockingPods(c.before, pods); len(got) != want {
			t.Errorf("%s: predicted %+v, want %d pods", strategy, got, want)
		}
	}
}
