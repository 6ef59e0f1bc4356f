package plan

import (
	"testing"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestStep_IsPatchOutsidePodTemplate(t *testing.T) {
	for _, c := range []struct {
		patchType, patch string
		want             bool
	}{
		{"strategic", "spec:\n  replicas: 3", true},
		{"merge", `{"metadata":{"labels":{"template":"a"}}}`, true},
		{"merge", `{"spec":{"template":null}}`, false},
		{"merge", `{"spec":null}`, false},
		{"merge", `{`, false},
		{"strategic", `{"spec":{"$patch":"replace"}}`, false},
		{"json", `[{"op":"remove","path":"/spec/replicas"}]`, true},
		{"json", `[{"op":"remove","path":"/spec/template"}]`, false},
		{"json", `[{"op":"replace","path":"/spec","value":{}}]`, false},
		{"json", `[{"op":"move","from":"/spec/template/metadata/labels","path":"/metadata/labels"}]`, false},
	} {
		patch := &linkv1.Patch{Type: c.patchType, Patch: []byte(c.patch)}
		step := Step{Op: &linkv1.Operation{Operation: &linkv1.Operation_Patch{Patch: patch}}}
		if got := step.IsPatchOutsidePodTemplate(); got != c.want {
			t.Errorf("%s patch %s: got %t, want %t", c.patchType, c.patch, got, c.want)
		}
	}
}
