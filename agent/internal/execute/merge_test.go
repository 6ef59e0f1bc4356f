package execute

import (
	"encoding/json"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/strategicpatch"
)

// liveDeployment is a Deployment as the API server returns it, with the managed fields of several managers.
const liveDeployment = `{"apiVersion":"apps/v1","kind":"Deployment","metadata":{"name":"web",
"annotations":{"moniker.spinnaker.io/application":"web"ANNOTATION},"managedFields":[
{"manager":"old-agent","operation":"Apply","apiVersion":"apps/v1","fieldsType":"FieldsV1","fieldsV1":{
  "f:metadata":{"f:annotations":{"f:moniker.spinnaker.io/application":{}}},
  "f:spec":{"f:replicas":{},"f:selector":{},
    "f:strategy":{"f:rollingUpdate":{"f:maxSurge":{},"f:maxUnavailable":{}},"f:type":{}},
    "f:template":{"f:spec":{
      "f:containers":{
        "k:{\"name\":\"c\"}":{".":{},"f:name":{},"f:image":{},
          "f:env":{
            "k:{\"name\":\"GONE\"}":{".":{},"f:name":{},"f:value":{}},
            "k:{\"name\":\"KEPT\"}":{".":{},"f:name":{},"f:value":{}}},
          "f:ports":{"k:{\"containerPort\":80,\"protocol\":\"TCP\"}":{".":{},"f:containerPort":{}}}},
        "k:{\"name\":\"shared\"}":{".":{},"f:name":{},"f:image":{},"f:command":{}},
        "k:{\"name\":\"sidecar\"}":{".":{},"f:name":{},"f:image":{}}},
      "f:volumes":{"k:{\"name\":\"scratch\"}":{".":{},"f:name":{},"f:emptyDir":{}}}}}}}},
{"manager":"autoscaler","operation":"Apply","apiVersion":"apps/v1","fieldsType":"FieldsV1","fieldsV1":{
  "f:spec":{"f:replicas":{},"f:strategy":{"f:rollingUpdate":{"f:maxSurge":{}}}}}},
{"manager":"creator","operation":"Update","apiVersion":"apps/v1","fieldsType":"FieldsV1","fieldsV1":{
  "f:spec":{"f:template":{"f:spec":{"f:containers":{
    "k:{\"name\":\"c\"}":{".":{},"f:name":{},"f:image":{}},
    "k:{\"name\":\"shared\"}":{".":{},"f:name":{},"f:image":{}}}}}}}},
{"manager":"advisor","operation":"Update","apiVersion":"apps/v1","fieldsType":"FieldsV1","fieldsV1":{
  "f:spec":{"f:template":{"f:spec":{"f:containers":{"k:{\"name\":\"sidecar\"}":{"f:resources":{"f:limits":{}}}}}}}}}]},
"spec":{"replicas":2,"selector":{"matchLabels":{"app":"web"}},
  "strategy":{"type":"RollingUpdate","rollingUpdate":{"maxSurge":4,"maxUnavailable":3}},
  "template":{"spec":{"containers":[
    {"name":"c","image":"i","env":[{"name":"GONE","value":"1"},{"name":"KEPT","value":"1"}],
      "ports":[{"containerPort":80,"protocol":"TCP"}]},
    {"name":"shared","image":"s","command":["x"]},
    {"name":"sidecar","image":"s","resources":{"limits":{"cpu":"1"}}}],
    "volumes":[{"name":"scratch","emptyDir":{}}]}}}}`

// mergedSpec returns the spec that kubectl's three-way merge produces from live and manifest.
func mergedSpec(t *testing.T, live, manifest string) map[string]any {
	t.Helper()
	read := func(text string) *unstructured.Unstructured {
		u := &unstructured.Unstructured{}
		if err := u.UnmarshalJSON([]byte(text)); err != nil {
			t.Fatal(err)
		}
		return u
	}
	current, modified, err := prepareMerge(read(live), read(manifest), "kubectl-client-side-apply")
	if err != nil {
		t.Fatal(err)
	}
	text, err := current.MarshalJSON()
	if err != nil {
		t.Fatal(err)
	}
	schema, err := strategicpatch.NewPatchMetaFromStruct(appsv1.Deployment{})
	if err != nil {
		t.Fatal(err)
	}
	last := []byte(current.GetAnnotations()[corev1.LastAppliedConfigAnnotation])
	patch, err := strategicpatch.CreateThreeWayMergePatch(last, modified, text, schema, true)
	if err != nil {
		t.Fatal(err)
	}
	text, err = strategicpatch.StrategicMergePatch([]byte(live), patch, appsv1.Deployment{})
	if err != nil {
		t.Fatalf("%v: %s", err, patch)
	}
	object := read(string(text))
	applied := &unstructured.Unstructured{}
	last = []byte(object.GetAnnotations()[corev1.LastAppliedConfigAnnotation])
	if err := json.Unmarshal(last, &applied.Object); err != nil {
		t.Fatalf("the object's last applied configuration: %v", err)
	}
	if diff := cmp.Diff(read(manifest).Object["spec"], applied.Object["spec"]); diff != "" {
		t.Errorf("last applied configuration (- manifest, + object):\n%s", diff)
	}
	if applied.GetManagedFields() != nil {
		t.Error("the last applied configuration contains managedFields")
	}
	spec, _ := object.Object["spec"].(map[string]any)
	return spec
}

func TestPrepareMerge_RejectsUnreadableLiveState(t *testing.T) {
	for want, replacer := range map[string]*strings.Replacer{
		"last applied configuration of web": strings.NewReplacer("ANNOTATION",
			`,"kubectl.kubernetes.io/last-applied-configuration":"{"`),
		"managedFields of web": strings.NewReplacer("ANNOTATION", "", `"f:selector"`, `"k:selector"`),
	} {
		live := &unstructured.Unstructured{}
		if err := live.UnmarshalJSON([]byte(replacer.Replace(liveDeployment))); err != nil {
			t.Fatal(err)
		}
		_, _, err := prepareMerge(live, live.DeepCopy(), "kubectl-client-side-apply")
		if err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("got %v, want an error about the %s", err, want)
		}
	}
}

func TestPrepareMerge_RemovesOnlyUnsharedFields(t *testing.T) {
	const empty = `,"kubectl.kubernetes.io/last-applied-configuration":""`
	recorded := strings.Replace(empty, `""`, strconv.Quote(
		`{"spec":{"template":{"spec":{"containers":[{"name":"c","env":[{"name":"KEPT"}]}]}}}}`), 1)
	const web = `{"apiVersion":"apps/v1","kind":"Deployment","metadata":{"name":"web"MORE},"spec":{
"selector":{"matchLabels":{"app":"web"}},"template":{"spec":{"containers":[{"name":"c","image":"j"ENV}]}}}}`
	const keptEnv = `,"env":[{"name":"KEPT","value":"1"}]`
	for name, c := range map[string]struct{ annotation, metadata, env, want string }{
		"once":                        {"", "", keptEnv, keptEnv},
		"exported":                    {"", `,"managedFields":[{"manager":"x","operation":"Update"}]`, keptEnv, keptEnv},
		"with an older configuration": {recorded, "", "", ""},
		"with an empty configuration": {empty, "", keptEnv, keptEnv},
		"with a variable given twice": {"", "", strings.Replace(keptEnv, "[", `[{"name":"KEPT","value":"1"},`, 1), keptEnv},
	} {
		t.Run(name, func(t *testing.T) {
			manifest := strings.NewReplacer("MORE", c.metadata, "ENV", c.env).Replace(web)
			var want map[string]any
			text := `{"replicas":2,"selector":{"matchLabels":{"app":"web"}},
"strategy":{"rollingUpdate":{"maxSurge":4}},
"template":{"spec":{"containers":[{"name":"c","image":"j"` + c.want + `},
{"name":"shared","image":"s"}]}}}`
			if err := json.Unmarshal([]byte(text), &want); err != nil {
				t.Fatal(err)
			}
			got, err := json.Marshal(mergedSpec(t, strings.Replace(liveDeployment, "ANNOTATION", c.annotation, 1),
				manifest))
			if err != nil {
				t.Fatal(err)
			}
			var read map[string]any
			if err := json.Unmarshal(got, &read); err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(want, read); diff != "" {
				t.Errorf("(- want, + got):\n%s", diff)
			}
		})
	}
}

// Both a client-side and a server-side deploy can have added items that the next deploy must remove.
func TestMergeObjects_KeepsListItemsOfBothInputs(t *testing.T) {
	withFinalizer := func(name string) map[string]any {
		return map[string]any{"metadata": map[string]any{"finalizers": []any{name}}}
	}
	merged := mergeObjects(corev1.SchemeGroupVersion.WithKind("ConfigMap"), withFinalizer("a"), withFinalizer("b"))
	if got := (&unstructured.Unstructured{Object: merged}).GetFinalizers(); len(got) != 2 {
		t.Errorf("got the finalizers %q, want both", got)
	}
}
