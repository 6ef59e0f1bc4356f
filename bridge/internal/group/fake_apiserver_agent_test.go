package group

import (
	"cmp"
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/strategicpatch"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file runs an agent's operations on a fakeAPIServer.

// fakeLatency separates the times of consecutive operations.
const fakeLatency = 10 * time.Millisecond

// execute returns the outcome and the output of an operation.
func (s *fakeAPIServer) execute(op *linkv1.Operation) (*linkv1.Outcome, string) {
	time.Sleep(fakeLatency)
	if get := op.GetGet(); get.GetWaitAfterVersion() != "" {
		s.awaitChange(storageKey(get.GetKind(), get.GetName()), get.GetWaitAfterVersion(),
			time.Duration(get.GetWaitMs())*time.Millisecond)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.run(op)
}

func (s *fakeAPIServer) run(op *linkv1.Operation) (*linkv1.Outcome, string) {
	switch o := op.GetOperation().(type) {
	case *linkv1.Operation_Rehearsal:
		return s.forDryRun().run(o.Rehearsal.GetOperation())
	case *linkv1.Operation_List:
		items := []map[string]any{}
		for _, item := range s.list(o.List.GetKinds()[0], o.List.GetLabelSelector()) {
			items = append(items, forOutput(item, false))
		}
		return doneOutcome(), toJSON(map[string]any{"apiVersion": "v1", "kind": "List", "items": items})
	case *linkv1.Operation_Apply:
		return s.apply(o.Apply.GetManifests())
	case *linkv1.Operation_Create:
		manager := cmp.Or(o.Create.GetFieldManager(), "kubectl-create")
		return s.create(decodeUnstructured(o.Create.GetManifests()), manager)
	}

	target := targetOf(op)
	live := s.objects[storageKey(target.GetKind(), target.GetName())]
	switch {
	case live == nil && op.GetDelete().GetIgnoreNotFound():
		return doneOutcome(), ""
	case live == nil:
		return notFound(target.GetKind(), target.GetName()), ""
	case op.GetGet() != nil:
		return doneOutcome(), toJSON(forOutput(live, op.GetGet().GetManagedFields()))
	case op.GetRolloutHistory() != nil:
		return doneOutcome(), s.describeHistory(live)
	case op.GetDelete() != nil:
		return s.delete(live, op.GetDelete()), ""
	case op.GetRolloutUndo() != nil:
		return s.undo(live, op.GetRolloutUndo().GetToRevision()), ""
	}
	return s.patch(live, asPatch(op))
}

// targetOf returns the object of an operation without a manifest.
func targetOf(op *linkv1.Operation) kube.Target {
	for _, target := range []kube.Target{op.GetGet(), op.GetRolloutHistory(), op.GetDelete(), op.GetRolloutUndo(),
		op.GetPatch(), op.GetScale(), op.GetRolloutRestart()} {
		if target.GetName() != "" {
			return target
		}
	}
	panic(fmt.Sprint("the fake API server does not support ", op))
}

// asPatch returns the patch that kubectl sends for a scale, a restart or a patch.
func asPatch(op *linkv1.Operation) *linkv1.Patch {
	switch {
	case op.GetScale() != nil:
		return &linkv1.Patch{FieldManager: "kubectl" + scaleSuffix,
			Patch: fmt.Appendf(nil, `{"spec":{"replicas":%d}}`, op.GetScale().GetReplicas())}
	case op.GetRolloutRestart() != nil:
		return &linkv1.Patch{FieldManager: "kubectl-rollout", Patch: fmt.Appendf(nil,
			`{"spec":{"template":{"metadata":{"annotations":{"kubectl.kubernetes.io/restartedAt":%q}}}}}`,
			time.Now().Format(time.RFC3339))}
	}
	return op.GetPatch()
}

func patchSchema(o *unstructured.Unstructured) strategicpatch.LookupPatchMeta {
	typed, err := scheme.Scheme.New(o.GroupVersionKind())
	mustSucceed(err)
	schema, err := strategicpatch.NewPatchMetaFromStruct(typed)
	mustSucceed(err)
	return schema
}

func (s *fakeAPIServer) patch(live *unstructured.Unstructured, patch *linkv1.Patch) (*linkv1.Outcome, string) {
	content := []byte(toJSON(live.Object))
	var err error
	if cmp.Or(patch.GetType(), "strategic") == "strategic" {
		schema := patchSchema(live)
		content, err = strategicpatch.StrategicMergePatchUsingLookupPatchMeta(content, patch.GetPatch(), schema)
	} else {
		content, err = applyPatch(content, patch)
	}
	if err != nil {
		return serverError("Invalid", err.Error()), ""
	}

	o := decodeUnstructured(content)
	if o.GetResourceVersion() != live.GetResourceVersion() {
		return serverError("Conflict", "the object has been modified"), ""
	}
	stored := s.write(o, cmp.Or(patch.GetFieldManager(), "kubectl-patch"))
	return doneOutcome(), toJSON(forOutput(stored, false))
}

// apply runs a client-side apply.
func (s *fakeAPIServer) apply(manifest []byte) (*linkv1.Outcome, string) {
	const manager = "kubectl-client-side-apply"
	o := decodeUnstructured(manifest)
	setNested(o, toJSON(o.Object), "metadata", "annotations", kube.LastAppliedAnnotation)
	live := s.objects[storageKey(o.GetKind(), o.GetName())]
	if live == nil {
		return s.create(o, manager)
	}

	patch, err := strategicpatch.CreateThreeWayMergePatch([]byte(live.GetAnnotations()[kube.LastAppliedAnnotation]),
		[]byte(toJSON(o.Object)), []byte(toJSON(live.Object)), patchSchema(live), true)
	mustSucceed(err)
	outcome, output := s.patch(live, &linkv1.Patch{Patch: patch, FieldManager: manager})
	outcome.CreatedCount = new(uint32(0))
	return outcome, output
}

func (s *fakeAPIServer) create(o *unstructured.Unstructured, manager string) (*linkv1.Outcome, string) {
	if s.objects[storageKey(o.GetKind(), o.GetName())] != nil {
		return serverError("AlreadyExists", o.GetName()+" already exists"), ""
	}
	outcome := doneOutcome()
	outcome.CreatedCount = new(uint32(1))
	return outcome, toJSON(forOutput(s.write(o, manager), false))
}

func (s *fakeAPIServer) delete(live *unstructured.Unstructured, op *linkv1.Delete) *linkv1.Outcome {
	if uid := op.GetUid(); uid != "" && uid != string(live.GetUID()) {
		return serverError("Conflict", "the UID in the precondition does not match")
	}
	s.remove(live)
	outcome := doneOutcome()
	outcome.Effects = []*linkv1.Effect{{Name: live.GetName(), Namespace: live.GetNamespace(), Verb: "deleted"}}
	return outcome
}

func (s *fakeAPIServer) describeHistory(deployment *unstructured.Unstructured) string {
	text := "deployment.apps/" + deployment.GetName() + " \nREVISION  CHANGE-CAUSE\n"
	for _, replicaSet := range s.listReplicaSets(deployment) {
		text += fmt.Sprintf("%-10d<none>\n", revisionOfReplicaSet(replicaSet))
	}
	return text
}

// undo gives a Deployment the pod template of a revision. Zero selects the previous revision.
func (s *fakeAPIServer) undo(deployment *unstructured.Unstructured, revision int64) *linkv1.Outcome {
	replicaSets := s.listReplicaSets(deployment)
	for i, replicaSet := range replicaSets {
		isPrevious := revision == 0 && i == len(replicaSets)-2
		if !isPrevious && int64(revisionOfReplicaSet(replicaSet)) != revision {
			continue
		}
		o := deployment.DeepCopy()
		setNested(o, getNested(replicaSet, "spec", "template"), "spec", "template")
		unstructured.RemoveNestedField(o.Object, "spec", "template", "metadata", "labels", fakeHashLabel)
		s.write(o, "kubectl")
		return doneOutcome()
	}
	return member.FailedOutcome(fmt.Sprintf("unable to find specified revision %d in history", revision))
}
