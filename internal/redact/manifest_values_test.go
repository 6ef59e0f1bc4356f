package redact

import (
	"testing"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestValueFilter_KeepsOnlyIdentifyingValues(t *testing.T) {
	const manifest = `{"kind":"Pod","metadata":{"name":"checkout","annotations":{"name":"annotated"}},` +
		`"data":{"image":"configured"},"rules":[{"verbs":["patch"]}],` +
		`"spec":{"containers":[{"image":"nginx","env":[{"name":"TOKEN","value":"hunter2"}],"port":54321}]}}`
	for _, op := range operationsWithPayload("pod", manifest) {
		filter := NewValueFilter(op)
		for message, want := range map[string]string{
			"cannot patch checkout: nginx has TOKEN":          "cannot patch checkout: nginx has TOKEN",
			"rejected hunter2, 54321, annotated, configured":  "rejected (omitted), (omitted), (omitted), (omitted)",
			`spec.a: Invalid value: "live": too short`:        "spec.a: Invalid value: (omitted): too short",
			"spec: Forbidden: immutable\n@@ -1 +1 @@\n- live": "spec: Forbidden: immutable (omitted)",
		} {
			if got := filter(message); got != want {
				t.Errorf("%v: got %q, want %q", op, got, want)
			}
		}
	}
}

// operationsWithPayload returns each operation that sends a document to the cluster, and its dry run.
func operationsWithPayload(kind, payload string) []*linkv1.Operation {
	content := []byte(payload)
	var ops []*linkv1.Operation
	for _, op := range []*linkv1.Operation{
		{Operation: &linkv1.Operation_Apply{Apply: &linkv1.Apply{Manifests: content}}},
		{Operation: &linkv1.Operation_Create{Create: &linkv1.Create{Manifests: content}}},
		{Operation: &linkv1.Operation_Replace{Replace: &linkv1.Replace{Manifests: content}}},
		{Operation: &linkv1.Operation_Patch{Patch: &linkv1.Patch{Kind: kind, Patch: content}}},
	} {
		dryRun := &linkv1.Operation_Rehearsal{Rehearsal: &linkv1.Rehearsal{Operation: op}}
		ops = append(ops, op, &linkv1.Operation{Operation: dryRun})
	}
	return ops
}
