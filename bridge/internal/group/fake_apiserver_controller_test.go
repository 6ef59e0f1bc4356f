package group

import (
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strconv"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// This file has the controllers of a fakeAPIServer. They act immediately, and create no pods.

const (
	fakeRevisionAnnotation = "deployment.kubernetes.io/revision"
	fakeHashLabel          = "pod-template-hash"
)

func (s *fakeAPIServer) reconcile(stored *unstructured.Unstructured) {
	if !hasPods(stored) {
		return
	}
	o := stored.DeepCopy()
	if o.GetKind() == "Deployment" {
		revision := s.reconcileReplicaSets(o)
		setNested(o, revision, "metadata", "annotations", fakeRevisionAnnotation)
	}
	setWorkloadStatus(o)
	s.store(o)
}

// setWorkloadStatus makes all pods ready, unless their image has the tag "crash".
func setWorkloadStatus(o *unstructured.Unstructured) {
	replicas := getNested(o, "spec", "replicas")
	ready := replicas
	if strings.Contains(toJSON(getNested(o, "spec", "template")), `:crash"`) {
		ready = int64(0)
	}
	o.Object["status"] = map[string]any{
		"observedGeneration": o.GetGeneration(), "replicas": replicas,
		"readyReplicas": ready, "availableReplicas": ready,
	}
	if o.GetKind() == "Deployment" {
		setNested(o, replicas, "status", "updatedReplicas")
	} else {
		setNested(o, replicas, "status", "fullyLabeledReplicas")
	}
}

func revisionOfReplicaSet(replicaSet *unstructured.Unstructured) int {
	revision, err := strconv.Atoi(replicaSet.GetAnnotations()[fakeRevisionAnnotation])
	mustSucceed(err)
	return revision
}

// listReplicaSets returns the ReplicaSets of an owner, starting with the oldest revision.
func (s *fakeAPIServer) listReplicaSets(owner *unstructured.Unstructured) []*unstructured.Unstructured {
	list := slices.DeleteFunc(s.list("ReplicaSet", ""), func(o *unstructured.Unstructured) bool {
		return !metav1.IsControlledBy(o, owner)
	})
	slices.SortFunc(list, func(a, b *unstructured.Unstructured) int {
		return revisionOfReplicaSet(a) - revisionOfReplicaSet(b)
	})
	return list
}

// reconcileReplicaSets gives all replicas and the highest revision to the ReplicaSet of the current pod template, and
// returns that revision.
func (s *fakeAPIServer) reconcileReplicaSets(deployment *unstructured.Unstructured) string {
	current := newReplicaSet(deployment)
	revision := 1
	for _, existing := range s.listReplicaSets(deployment) {
		revision = revisionOfReplicaSet(existing)
		if existing.GetName() == current.GetName() {
			current = existing.DeepCopy()
			continue
		}
		revision++
		if getNested(existing, "spec", "replicas") != int64(0) {
			s.scaleReplicaSet(existing.DeepCopy(), int64(0))
		}
	}
	setNested(current, strconv.Itoa(revision), "metadata", "annotations", fakeRevisionAnnotation)
	s.scaleReplicaSet(current, getNested(deployment, "spec", "replicas"))
	return strconv.Itoa(revision)
}

func (s *fakeAPIServer) scaleReplicaSet(replicaSet *unstructured.Unstructured, replicas any) {
	setNested(replicaSet, replicas, "spec", "replicas")
	replicaSet.SetGeneration(replicaSet.GetGeneration() + 1)
	setWorkloadStatus(replicaSet)
	s.store(replicaSet)
}

func newReplicaSet(deployment *unstructured.Unstructured) *unstructured.Unstructured {
	hash := fmt.Sprint(crc32.ChecksumIEEE([]byte(toJSON(getNested(deployment, "spec", "template")))))
	o := &unstructured.Unstructured{Object: map[string]any{"apiVersion": "apps/v1", "kind": "ReplicaSet"}}
	o.SetName(deployment.GetName() + "-" + hash)
	o.SetNamespace(deployment.GetNamespace())
	o.SetOwnerReferences([]metav1.OwnerReference{*metav1.NewControllerRef(deployment, deployment.GroupVersionKind())})
	annotations := deployment.GetAnnotations()
	maps.DeleteFunc(annotations, func(key, _ string) bool { return strings.HasPrefix(key, "kubectl.kubernetes.io/") })
	o.SetAnnotations(annotations)

	setNested(o, getNested(deployment, "spec"), "spec")
	setNested(o, hash, "spec", "selector", "matchLabels", fakeHashLabel)
	setNested(o, hash, "spec", "template", "metadata", "labels", fakeHashLabel)
	setNested(o, getNested(o, "spec", "template", "metadata", "labels"), "metadata", "labels")
	return o
}
