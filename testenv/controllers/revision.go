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

// A stateful set and a daemon set keep the templates that they had as ControllerRevisions, each a patch that brings
// its template back. kubectl rollout history and undo read them.

// patched is the form of such a patch.
type revisionPatch struct {
	Spec struct {
		Template json.RawMessage `json:"template"`
	} `json:"spec"`
}

// templatePatch writes the same bytes as Kubernetes' controllers, which the names of revisions are hashes of.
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

// templateOf reads the template from a revision; nil if it has none.
func templateOf(revision *appsv1.ControllerRevision) *corev1.PodTemplateSpec {
	var patch revisionPatch
	template := &corev1.PodTemplateSpec{}
	if json.Unmarshal(revision.Data.Raw, &patch) != nil || json.Unmarshal(patch.Spec.Template, template) != nil {
		return nil
	}
	return template
}

// patchHash is the hash in the names of a stateful set's revisions; those of a daemon set have a template's.
func patchHash(patch []byte, collisions int32) string {
	hash := fnv.New32()
	_, _ = hash.Write(patch)
	_, _ = fmt.Fprint(hash, collisions)
	return rand.SafeEncodeString(fmt.Sprint(hash.Sum32()))
}

// revised is an object with a history.
type revisionOwner struct {
	object
	kind     schema.GroupVersionKind
	template *corev1.PodTemplateSpec
	// hash is the template's, hashLabel the label that the revision has it in.
	hash, hashLabel string
	// limit is how many revisions are kept that no pod has.
	historyLimit int32
}

// revise makes the revision of the object's template the newest one, and forgets the oldest beyond the limit. used are
// the names of revisions that pods have.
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
