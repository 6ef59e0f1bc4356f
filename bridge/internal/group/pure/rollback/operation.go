package rollback

import (
	"encoding/json"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// This file builds the operations that carry out a Decision.

// clientSideManager is the field manager of kubectl's client-side apply. A server-side apply takes over its fields.
const clientSideManager = "kubectl-client-side-apply"

// UpdateOperation returns the first write that turns live into target.
//
// If the rollout applied the object server-side, the write is a server-side apply by the same field manager. A patch
// would make another manager the owner of the restored fields, and the next deploy would conflict with that manager.
// The same holds if an agent had applied target server-side because of its size, and a smaller manifest replaced it.
func (c Change) UpdateOperation(live, target kube.Object) *linkv1.Operation {
	wasServerSide := c.Intent.IsServerSide || c.Intent.Applies && c.after != nil && c.after.LastApplied() == nil
	wasOversized := target.Annotation(link.OversizedAnnotation) != "" && target.LastApplied() == nil
	replacesOversized := c.Intent.Applies && wasOversized
	needsApply := wasServerSide || replacesOversized
	if !needsApply || live.UID() != c.before.UID() {
		return c.PatchOperation(live, target)
	}
	// Apply the previous values of the fields that the rollout set or removed. The manager then owns no other field.
	target = restorableFields(target)
	manifest := selectFields(target, decode(c.Intent.Manifest), mergePatch(restorableFields(live), target))
	manifest = withLastApplied(manifest, nil)
	if wasOversized {
		manifest = withAnnotationOf(manifest, target, link.OversizedAnnotation) // The agent added it to the manifest.
	}
	return &linkv1.Operation{Operation: &linkv1.Operation_Apply{Apply: &linkv1.Apply{
		Manifests: encode(withPreconditions(withIdentity(manifest, live), live)), ServerSide: true,
		ForceConflicts: true, FieldManager: c.Intent.FieldManager,
	}}}
}

// selectFields returns the fields of o that occur in a manifest or in a merge patch.
func selectFields(o, manifest, patch kube.Object) kube.Object {
	selected := kube.Object{}
	for name, value := range o {
		switch {
		case manifest[name] == nil && patch[name] == nil:
		case o.NestedObject(name) != nil:
			selected[name] = map[string]any(selectFields(o.NestedObject(name), manifest.NestedObject(name),
				patch.NestedObject(name)))
		default:
			selected[name] = value
		}
	}
	return selected
}

// PatchOperation returns the patch that turns live into target, or nil if they do not differ.
func (c Change) PatchOperation(live, target kube.Object) *linkv1.Operation {
	patch := mergePatch(restorableFields(withoutRebuiltAnnotation(live)), restorableFields(target))
	if len(patch) == 0 {
		return nil
	}
	return &linkv1.Operation{Operation: &linkv1.Operation_Patch{Patch: &linkv1.Patch{
		Kind: live.VersionedKind(), Namespace: c.Ref.Namespace, Name: c.Ref.Name, Type: "merge",
		Patch: encode(withPreconditions(patch, live)), FieldManager: c.fieldManager(),
	}}}
}

// CreateOperation returns the operation that creates the previous object. The object lacks its last-applied annotation,
// because kubectl's create would overwrite it. Restore the annotation with the result of FollowUpTarget.
func (c Change) CreateOperation() *linkv1.Operation {
	manifest := withLastApplied(restorableFields(c.before), nil).With(nil, "metadata", "finalizers")
	return &linkv1.Operation{Operation: &linkv1.Operation_Create{Create: &linkv1.Create{
		Manifests: encode(withIdentity(manifest, c.before)), FieldManager: c.fieldManager(),
	}}}
}

// FollowUpTarget returns the state into which current must still be patched after a create or a server-side apply has
// returned written. It reports false if someone has changed the object since that write.
func (d Decision) FollowUpTarget(written, current kube.Object) (kube.Object, bool) {
	wanted := d.Target
	if d.Action != Update {
		wanted = withLastApplied(written, d.Target)
	}
	target, conflicts := diff.Revert(nil, restorableFields(wanted), restorableFields(written),
		withoutRebuiltAnnotation(current))
	return target, conflicts.IsEmpty() && written.UID() == current.UID()
}

// Identity identifies one version of an object.
type Identity struct {
	Ref                  kube.Ref
	UID, ResourceVersion string
}

// IdentityOf returns the identity of a live object.
func IdentityOf(live kube.Object) Identity {
	return Identity{Ref: live.Ref(), UID: live.UID(), ResourceVersion: live.ResourceVersion()}
}

// IsAlive reports whether live, which may be nil, is the same object and is not being deleted.
func (id Identity) IsAlive(live kube.Object) bool {
	return live.UID() == id.UID && !live.IsTerminating()
}

// DeleteOperation returns the operation that deletes the object, unless it changes first. Whatever it owns stays.
func (id Identity) DeleteOperation(wait bool) *linkv1.Operation {
	return &linkv1.Operation{Operation: &linkv1.Operation_Delete{Delete: &linkv1.Delete{
		Kind: id.Ref.Kind, Namespace: id.Ref.Namespace, Name: id.Ref.Name, IgnoreNotFound: true, GracePeriodSeconds: -1,
		Cascade: "orphan", Wait: wait, Uid: id.UID, ResourceVersion: id.ResourceVersion,
	}}}
}

// fieldManager returns the manager that owned the fields of a client-side apply. It is empty for other objects.
func (c Change) fieldManager() string {
	switch {
	case c.before.LastApplied() == nil:
		return ""
	case c.Intent.FieldManager != "" && !c.Intent.IsServerSide:
		return c.Intent.FieldManager
	}
	return clientSideManager
}

// withIdentity returns a copy of a manifest with the API version, kind, namespace and name of an object.
func withIdentity(manifest, o kube.Object) kube.Object {
	manifest = manifest.With(o["apiVersion"], "apiVersion").With(o["kind"], "kind")
	for _, name := range []string{"namespace", "name"} {
		manifest = manifest.With(o.NestedObject("metadata")[name], "metadata", name)
	}
	return manifest
}

// withPreconditions returns a copy of a manifest or a patch that the API server rejects once live has changed.
func withPreconditions(o, live kube.Object) kube.Object {
	return o.With(live.UID(), "metadata", "uid").With(live.ResourceVersion(), "metadata", "resourceVersion")
}

func encode(o kube.Object) []byte {
	content, _ := json.Marshal(o) // Marshal cannot fail on decoded JSON.
	return content
}
