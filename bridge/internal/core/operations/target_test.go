package operations

import (
	"testing"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestDescribe_UsesFirstManifestAsTarget(t *testing.T) {
	const json = `{"kind":"ConfigMap","metadata":{"name":"a","namespace":"n"},"data":{"kind":"x"}}`
	for input, want := range map[string]string{
		json:                          "n/ConfigMap a",
		json + `{"kind":"Secret"}`:    "n/ConfigMap a",
		json + ` and what is no JSON`: "n/ConfigMap a",
		"kind: Job\nmetadata:\n  generateName: j-": "Job j-…",
		`{"apiVersion":"v1"}`:                      "manifests",
		"\x00":                                     "manifests",
		"":                                         "manifests",
	} {
		_, verb, target := VerbAndTarget(t.Context(), &linkv1.Operation{
			Operation: &linkv1.Operation_Apply{Apply: &linkv1.Apply{Manifests: []byte(input)}}})
		if verb != "apply" || target != want {
			t.Errorf("%q is %q %q, want %q", input, verb, target, want)
		}
	}
	if verb := Verb(&linkv1.Operation{Operation: &linkv1.Operation_RolloutUndo{}}); verb != "rollout undo" {
		t.Error(verb)
	}
	if verb := Verb(nil); verb != "unknown" {
		t.Error(verb)
	}
}

func TestDescribe_ParsesManifestOnce(t *testing.T) {
	manifest := []byte(`{"kind":"ConfigMap","metadata":{"name":"a"}}`)
	op := &linkv1.Operation{Operation: &linkv1.Operation_Apply{Apply: &linkv1.Apply{Manifests: manifest}}}
	ctx, _, _ := VerbAndTarget(t.Context(), op)
	clear(manifest)
	if _, verb, target := VerbAndTarget(ctx, op); verb != "apply" || target != "ConfigMap a" {
		t.Errorf("the second time it is %q %q", verb, target)
	}
	if _, verb, target := VerbAndTarget(ctx, newGet("x")); verb != "get" || target != "n/pod x" {
		t.Errorf("another operation is %q %q", verb, target)
	}
}

func FuzzManifestsHaveAName(f *testing.F) {
	f.Add([]byte(`{"kind":"Secret","metadata":{"name":"s"},"data":{"password":"hunter2"}}`))
	f.Add([]byte("kind: [a]\n---\nkind: b"))
	f.Add([]byte("&a [*a]"))
	f.Fuzz(func(t *testing.T, input []byte) {
		if target := firstManifestTarget(input); target == "" || len(target) > 3*len(input)+len("manifests") {
			t.Errorf("%q is named %q", input, target)
		}
	})
}

func TestDescribe_NamesTargetOfDeleteAndLogs(t *testing.T) {
	deletion := func(d *linkv1.Delete) *linkv1.Operation {
		return &linkv1.Operation{Operation: &linkv1.Operation_Delete{Delete: d}}
	}
	logs := func(l *linkv1.Logs) *linkv1.Operation {
		return &linkv1.Operation{Operation: &linkv1.Operation_Logs{Logs: l}}
	}
	for want, op := range map[string]*linkv1.Operation{
		"n/pod -l app=web": deletion(&linkv1.Delete{Namespace: "n", Kind: "pod", LabelSelector: "app=web"}),
		"namespace shop":   deletion(&linkv1.Delete{Kind: "namespace", Name: "shop"}),
		"n/pod web":        logs(&linkv1.Logs{Namespace: "n", Name: "web"}),
		"n/job migrate":    logs(&linkv1.Logs{Namespace: "n", Kind: "job", Name: "migrate"}),
	} {
		if _, _, got := VerbAndTarget(t.Context(), op); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
