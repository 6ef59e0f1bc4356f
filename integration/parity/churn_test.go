package parity

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv/golden"
)

// objectRef identifies a Kubernetes object.
type objectRef struct{ version, kind, namespace, name string }

func refOf(o *unstructured.Unstructured) objectRef {
	return objectRef{o.GetAPIVersion(), o.GetKind(), o.GetNamespace(), o.GetName()}
}

func (r objectRef) String() string { return r.kind + " " + r.namespace + "/" + r.name }

// mergePatch applies a JSON merge patch to an object.
func (s *suite) mergePatch(ctx context.Context, r objectRef, patch map[string]any) error {
	client, err := s.cluster.Client(ctx, schema.FromAPIVersionAndKind(r.version, r.kind), r.namespace)
	if err != nil {
		return err
	}
	body, err := json.Marshal(patch)
	if err != nil {
		return err
	}
	if _, err := client.Patch(ctx, r.name, types.MergePatchType, body, metav1.PatchOptions{}); err != nil {
		return fmt.Errorf("patch %s: %w", r, err)
	}
	return nil
}

// deleteObject deletes an object. If orphans is true, its dependents are kept.
func (s *suite) deleteObject(ctx context.Context, r objectRef, orphans bool) error {
	client, err := s.cluster.Client(ctx, schema.FromAPIVersionAndKind(r.version, r.kind), r.namespace)
	if err != nil {
		return err
	}
	policy := metav1.DeletePropagationBackground
	if orphans {
		policy = metav1.DeletePropagationOrphan
	}
	gracePeriod := int64(0) // there is no kubelet to terminate pods
	err = client.Delete(ctx, r.name, metav1.DeleteOptions{PropagationPolicy: &policy, GracePeriodSeconds: &gracePeriod})
	if err != nil && !apierrors.IsNotFound(err) {
		return fmt.Errorf("delete %s: %w", r, err)
	}
	return nil
}

func (s *suite) uid(ctx context.Context, r objectRef) (types.UID, error) {
	client, err := s.cluster.Client(ctx, schema.FromAPIVersionAndKind(r.version, r.kind), r.namespace)
	if err != nil {
		return "", err
	}
	o, err := client.Get(ctx, r.name, metav1.GetOptions{})
	if err != nil {
		return "", fmt.Errorf("get %s: %w", r, err)
	}
	return o.GetUID(), nil
}

// setOwner makes owner the only owner of an object.
func (s *suite) setOwner(ctx context.Context, r, owner objectRef) error {
	uid, err := s.uid(ctx, owner)
	if err != nil {
		return err
	}
	return s.mergePatch(ctx, r, metadataPatch("ownerReferences", []any{
		map[string]any{"apiVersion": owner.version, "kind": owner.kind, "name": owner.name, "uid": string(uid)},
	}))
}

func metadataPatch(field string, value any) map[string]any {
	return map[string]any{"metadata": map[string]any{field: value}}
}

func annotationPatch(name string, value any) map[string]any {
	return metadataPatch("annotations", map[string]any{name: value})
}

func specPatch(values map[string]any) map[string]any { return map[string]any{"spec": values} }

const (
	applicationAnnotation = "moniker.spinnaker.io/application"
	clusterAnnotation     = "moniker.spinnaker.io/cluster"
)

// corpusRef returns a reference to a corpus object in the parity namespace.
func corpusRef(kind, name string) objectRef {
	versions := map[string]string{"Service": "v1", "Pod": "v1", "Ingress": "networking.k8s.io/v1",
		"NetworkPolicy": "networking.k8s.io/v1", "Rollout": "parity.example.com/v1"}
	version := versions[kind]
	if version == "" {
		version = "apps/v1"
	}
	return objectRef{version, kind, "parity", name}
}

// corpusChange is a named change to the corpus.
type corpusChange struct {
	name  string
	apply func(ctx context.Context, s *suite) error
}

func patchStep(r objectRef, patch map[string]any) func(context.Context, *suite) error {
	return func(ctx context.Context, s *suite) error { return s.mergePatch(ctx, r, patch) }
}

func deleteStep(r objectRef, orphans bool) func(context.Context, *suite) error {
	return func(ctx context.Context, s *suite) error { return s.deleteObject(ctx, r, orphans) }
}

func templateLabelPatch(name string, value any) map[string]any {
	return specPatch(map[string]any{"template": metadataPatch("labels", map[string]any{name: value})})
}

// fixedChanges returns, in order, the changes that are known to affect views.
func fixedChanges() []corpusChange {
	v0, v1, v2 := corpusRef("ReplicaSet", "pay-api-v000"), corpusRef("ReplicaSet", "pay-api-v001"),
		corpusRef("ReplicaSet", "pay-api-v002")
	return []corpusChange{
		{"traffic goes to v000", patchStep(v0, templateLabelPatch("balanced", "pay"))},
		{"and away from v001", patchStep(v1, templateLabelPatch("balanced", nil))},
		{"v002 is scaled up", patchStep(v2, specPatch(map[string]any{"replicas": 2}))},
		{"a deployment rolls", patchStep(corpusRef("Deployment", "shopfront"), templateLabelPatch("rolled", "yes"))},
		{"a deployment is scaled down", patchStep(corpusRef("Deployment", "ingest-prod-blue-green-v042"),
			specPatch(map[string]any{"replicas": 0}))},
		{"a service selects another server group",
			patchStep(corpusRef("Service", "pay-admin"),
				specPatch(map[string]any{"selector": map[string]any{"admin": nil, "version": "0"}}))},
		{"a service selects nothing any more",
			patchStep(corpusRef("Service", "gateway-v001"), specPatch(map[string]any{"selector": nil}))},
		{"an ingress has another default", patchStep(corpusRef("Ingress", "entry"), specPatch(map[string]any{
			"defaultBackend": map[string]any{"service": map[string]any{"name": "pay"}},
		}))},
		{"an object goes to another application",
			patchStep(corpusRef("StatefulSet", "ledger"), annotationPatch(applicationAnnotation, "moved"))},
		{"and one to none", patchStep(corpusRef("NetworkPolicy", "front-only-v001"), annotationPatch(applicationAnnotation, ""))},
		{"an application loses its last member",
			patchStep(corpusRef("ReplicaSet", "like-one"), annotationPatch(applicationAnnotation, "axb"))},
		{"a cluster gets a new name",
			patchStep(corpusRef("Deployment", "unicode"), annotationPatch(clusterAnnotation, "deployment anders"))},
		{"an annotation goes", patchStep(corpusRef("ReplicaSet", "capitals-v007"), annotationPatch(clusterAnnotation,
			nil))},
		{"the huge annotation goes", patchStep(objectRef{"apps/v1", "Deployment", "parity-two",
			"v1.reports.example.com"},
			annotationPatch(fillAnnotation, nil))},
		{"a pod is not to be cached any more",
			patchStep(corpusRef("Pod", "pending-v001"), annotationPatch("caching.spinnaker.io/ignore", "true"))},
		{"and another one is", patchStep(corpusRef("Pod", "out-of-sight"),
			annotationPatch("caching.spinnaker.io/ignore", "false"))},
		{"a pod loses its labels and its owners", patchStep(corpusRef("Pod", "two-masters"), map[string]any{
			"metadata": map[string]any{"labels": nil, "ownerReferences": nil},
		})},
		{"an object gets a cached owner", func(ctx context.Context, s *suite) error {
			return s.setOwner(ctx, corpusRef("ReplicaSet", "leased-v001"), corpusRef("Deployment", "shopfront"))
		}},
		{"an object gets a finalizer", func(ctx context.Context, s *suite) error {
			return s.mergePatch(ctx, corpusRef("ReplicaSet", "canary-6d4f"),
				metadataPatch("finalizers", []any{"parity.example.com/stays"}))
		}},
		{"its owner goes", deleteStep(corpusRef("Rollout", "canary"), true)},
		{"a daemon set's pods are left behind", deleteStep(corpusRef("DaemonSet", "shipper"), true)},
		{"a server group goes with its pods", deleteStep(corpusRef("ReplicaSet", "nobodys"), false)},
		{"a service goes", deleteStep(corpusRef("Service", "shopfront"), false)},
		{"and comes again", func(ctx context.Context, s *suite) error {
			return s.cluster.Create(ctx, []*unstructured.Unstructured{{Object: map[string]any{
				"apiVersion": "v1", "kind": "Service",
				"metadata": map[string]any{"name": "shopfront", "namespace": "parity",
					"annotations": map[string]any{applicationAnnotation: "front", clusterAnnotation: "service shopfront"}},
				"spec": map[string]any{"selector": map[string]any{"rolled": "yes"},
					"ports": []any{map[string]any{"port": int64(80)}}},
			}}})
		}},
	}
}

// churn applies the fixed changes, creates objects in a namespace that was empty, and makes random changes to random
// objects.
func (s *suite) churn(t *testing.T) {
	t.Helper()
	ctx := must.Context(t, 2*time.Minute)
	for _, c := range fixedChanges() {
		if err := c.apply(ctx, s); err != nil {
			t.Fatalf("%s: %v", c.name, err)
		}
	}
	late, err := golden.Objects(testdata, "testdata/late/*.yaml")
	must.NoError(t, err)
	must.NoError(t, s.cluster.Create(ctx, append(late, s.objects(20)...)))
	must.NoError(t, s.applyRandomChanges(ctx, s.generator, 40))
}

// applyRandomChanges makes count changes to the generated objects.
func (s *suite) applyRandomChanges(ctx context.Context, g *generator, count int) error {
	objects, err := s.cluster.List(ctx)
	if err != nil {
		return err
	}
	var candidates []*unstructured.Unstructured
	for _, o := range objects {
		u := &unstructured.Unstructured{Object: o}
		if u.GetNamespace() == randomNamespace && u.GetAnnotations()["parity.example.com/random"] != "" &&
			u.GetKind() != "EndpointSlice" && u.GetKind() != "Endpoints" {
			candidates = append(candidates, u)
		}
	}
	for range count {
		o, owner := candidates[g.IntN(len(candidates))], candidates[g.IntN(len(candidates))]
		// An earlier change may have deleted the object.
		if err := s.applyRandomChange(ctx, g, o, owner); err != nil && !apierrors.IsNotFound(err) {
			return err
		}
	}
	return nil
}

func (s *suite) applyRandomChange(ctx context.Context, g *generator, o, owner *unstructured.Unstructured) error {
	r := refOf(o)
	switch g.IntN(6) {
	case 0:
		return s.deleteObject(ctx, r, g.IntN(2) == 0)
	case 1:
		return s.mergePatch(ctx, r, annotationPatch(applicationAnnotation, pick[any](g, "random", "chance", "late", "",
			nil)))
	case 2:
		return s.mergePatch(ctx, r, metadataPatch("labels", map[string]any{"color": pick[any](g, "red", "green", nil),
			"shape": nil, "n" + strconv.Itoa(g.IntN(9)): "v"}))
	case 3:
		if refOf(owner) == r {
			return nil
		}
		return s.setOwner(ctx, r, refOf(owner))
	case 4:
		return s.mergePatch(ctx, r, annotationPatch(clusterAnnotation, pick[any](g, "shared cluster", "another", nil)))
	}
	switch o.GetKind() {
	case "Deployment", "ReplicaSet", "StatefulSet":
		return s.mergePatch(ctx, r,
			specPatch(map[string]any{"replicas": g.IntN(4),
				"template": metadataPatch("labels", map[string]any{"tier": pick(g, "front", "back", "side")})}))
	case "Service":
		return s.mergePatch(ctx, r,
			specPatch(map[string]any{"selector": pick(g, nil, map[string]any{"tier": pick(g, "front", "back",
				"side")})}))
	}
	return s.mergePatch(ctx, r, annotationPatch("parity.example.com/random", "changed"))
}
