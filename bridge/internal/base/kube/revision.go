package kube

import (
	"maps"
	"slices"
	"strconv"
	"time"
)

// Revision is a pod template that a workload's controller keeps for an undo.
type Revision struct {
	Number int64
	// PodTemplateHash is the value that Fingerprint.PodTemplateHash has while the workload uses the template.
	PodTemplateHash string
	// VersionHash is the hash of the template without its additions (routine.go).
	VersionHash string
	// CreatedAt is when the workload first had the template. A return to the template changes only Number.
	CreatedAt time.Time
}

// RevisionKind returns the kind of the objects that hold the revisions of a workload, or "" if it has none.
func RevisionKind(workload Ref) string {
	switch {
	case workload.HasKind("deployment"):
		return "replicaSet"
	case workload.HasKind("statefulSet", "daemonSet"):
		return "controllerRevision"
	}
	return ""
}

// RevisionOf returns the revision in a ReplicaSet or a ControllerRevision. It reports false if the object holds no
// revision of the workload.
func (o Object) RevisionOf(workload Object) (Revision, bool) {
	isWorkload := func(owner Object) bool { return owner.StringField("uid") == workload.UID() }
	if !slices.ContainsFunc(o.Owners(), isWorkload) {
		return Revision{}, false
	}

	number, template := o.parseRevision()
	if number <= 0 || template == nil {
		return Revision{}, false
	}
	version, _ := findAdditions(workload, workload.LastApplied()).removeFrom(template)
	createdAt, _ := time.Parse(time.RFC3339, o.NestedObject("metadata").StringField("creationTimestamp"))
	return Revision{
		CreatedAt:       createdAt,
		Number:          number,
		PodTemplateHash: HashJSON(map[string]any(template)),
		VersionHash:     HashJSON(map[string]any(version)),
	}, true
}

// parseRevision returns a revision's number, and its template without the fields that the controller has added.
func (o Object) parseRevision() (number int64, template Object) {
	if o["data"] != nil {
		template = maps.Clone(o.NestedObject("data", "spec", "template"))
		delete(template, "$patch")
		return o.IntField("revision"), template
	}

	number, _ = strconv.ParseInt(o.Annotation("deployment.kubernetes.io/revision"), 10, 64)
	template = o.NestedObject("spec", "template")
	if labels := maps.Clone(template.NestedObject("metadata", "labels")); labels != nil {
		delete(labels, "pod-template-hash")
		template = template.With(map[string]any(labels), "metadata", "labels")
	}
	return number, template
}
