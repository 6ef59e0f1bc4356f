package controllers

import (
	"cmp"
	"encoding/json"
	"fmt"
	"hash/fnv"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/rand"
)

// StatefulSets and DaemonSets keep their template history in ControllerRevisions. Each revision is a patch that
// restores its template. kubectl rollout history and kubectl rollout undo read them.

// revisionPatch is the data of a ControllerRevision.
type revisionPatch struct {
	Spec struct {
		Template json.RawMessage `json:"template"`
	} `json:"spec"`
}

// templatePatch returns the same bytes as the Kubernetes controllers, because revision names contain a hash of them.
func templatePatch(template *corev1.PodTemplateSpec) []byte {
	raw, err := json.Marshal(template)
	fields := map[string]any{}
	if err == nil {
		err = json.Unmarshal(raw, &fields)
	}
	fields["$patch"] = "replace"
	if err == nil {
		raw, err = json.Marshal(map[string]any{"spec": map[string]any{"template": fields}})
	}
	if err != nil {
		panic(fmt.Sprintf("a pod template cannot be written as JSON: %v", err))
	}
	return raw
}

// templateOf returns the template in revision, or nil if there is none.
func templateOf(revision *appsv1.ControllerRevision) *corev1.PodTemplateSpec {
	var patch revisionPatch
	template := &corev1.PodTemplateSpec{}
	if json.Unmarshal(revision.Data.Raw, &patch) != nil || json.Unmarshal(patch.Spec.Template, template) != nil {
		return nil
	}
	return template
}

// patchHash returns the hash in the name of a StatefulSet revision. DaemonSet revisions use templateHash instead.
func patchHash(patch []byte, collisions int32) string {
	hash := fnv.New32()
	_, _ = hash.Write(patch)
	_, _ = fmt.Fprint(hash, collisions)
	return rand.SafeEncodeString(fmt.Sprint(hash.Sum32()))
}

// revisionOwner is a workload that has ControllerRevisions.
type revisionOwner struct {
	object
	kind     schema.GroupVersionKind
	template *corev1.PodTemplateSpec
	// hash is the hash of the template, and hashLabel is the revision label that holds it.
	hash, hashLabel string
	// historyLimit is the number of unused revisions to keep.
	historyLimit int32
}

// syncRevisions makes the revision of the current template the newest and returns it. It deletes the oldest unused
// revisions that exceed the history limit. used holds the names of the revisions that pods use.
func syncRevisions(p *plan, o revisionOwner, revisions []*appsv1.ControllerRevision,
	used map[string]bool) *appsv1.ControllerRevision {
	name := o.GetName() + "-" + o.hash
	slices.SortFunc(revisions, func(a, b *appsv1.ControllerRevision) int { return cmp.Compare(a.Revision, b.Revision) })
	newest := int64(0)
	var current *appsv1.ControllerRevision
	var unused []*appsv1.ControllerRevision
	for _, r := range revisions {
		newest = max(newest, r.Revision)
		if r.Name == name {
			current = r
		} else if !used[r.Name] && r.DeletionTimestamp == nil {
			unused = append(unused, r)
		}
	}
	for _, r := range unused[:max(0, len(unused)-int(o.historyLimit))] {
		p.add(remove, r)
	}
	switch {
	case current == nil:
		current = &appsv1.ControllerRevision{
			ObjectMeta: metav1.ObjectMeta{
				Namespace: o.GetNamespace(), Name: name, Annotations: o.GetAnnotations(),
				Labels:          withEntry(o.template.Labels, o.hashLabel, o.hash),
				OwnerReferences: []metav1.OwnerReference{*metav1.NewControllerRef(o.object, o.kind)},
			},
			Data: runtime.RawExtension{Raw: templatePatch(o.template)}, Revision: newest + 1,
		}
		p.add(create, current)
	case current.Revision < newest:
		current = current.DeepCopy()
		current.Revision = newest + 1
		p.add(update, current)
	}
	return current
}
