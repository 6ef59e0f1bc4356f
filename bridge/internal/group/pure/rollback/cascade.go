package rollback

import (
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
)

// This file decides which dependents are deleted with an object.

// Query selects objects in a namespace.
type Query struct {
	Kind, LabelSelector, FieldSelector string
	// IsInert is true if the objects have no effect without their owner, so that they may be left behind.
	IsInert bool
	// IsImplicit is true if Kubernetes deletes the objects with their owner under any propagation policy.
	IsImplicit bool
}

// DependentQueries returns the queries for what the built-in controllers create or adopt for an object or a manifest.
// Owners come before their dependents.
func DependentQueries(o kube.Object) []Query {
	pods := Query{Kind: "pod", LabelSelector: o.PodSelector()}
	switch ref := o.Ref(); {
	case ref.HasKind("deployment"):
		return []Query{{Kind: "replicaSet", LabelSelector: pods.LabelSelector}, pods}
	case ref.HasKind("statefulSet", "daemonSet"):
		return []Query{pods, {Kind: "controllerRevision", LabelSelector: pods.LabelSelector, IsInert: true}}
	case ref.HasKind("replicaSet"):
		return []Query{pods}
	case ref.HasKind("cronJob"):
		return []Query{{Kind: "job"}}
	case ref.HasKind("serviceAccount"):
		return []Query{{Kind: "secret", FieldSelector: "type=kubernetes.io/service-account-token", IsImplicit: true}}
	case ref.HasKind("service"):
		queries := []Query{{Kind: "endpoints", FieldSelector: "metadata.name=" + ref.Name, IsImplicit: true}}
		if hasSelector(o) {
			queries = append(queries, Query{Kind: "EndpointSlice.discovery.k8s.io", IsInert: true,
				LabelSelector: "endpointslice.kubernetes.io/managed-by=endpointslice-controller.k8s.io," +
					"kubernetes.io/service-name=" + ref.Name})
		}
		return queries
	}
	return nil
}

func hasSelector(service kube.Object) bool {
	spec := service.NestedObject("spec")
	return len(spec.NestedObject("selector")) > 0 && spec.StringField("type") != "ExternalName"
}

// Dependent is an object that the garbage collector would delete with the root of a Cascade.
type Dependent struct {
	Identity

	// Objection is why the object must not be deleted, such as "existed before the rollout", or "".
	Objection string
	// KeepsRoot is true if the objection applies to the root too, because the object needs the root.
	KeepsRoot bool
	// RunsRelease is true for a ReplicaSet or a pod that did not exist before the rollout.
	RunsRelease bool
}

// Cascade finds the dependents of an object that the rollout created, which is its root.
//
// A rollback deletes the root and then each dependent without propagation, because any object of any kind can name
// them as its owner at any time. That removes the owner references, so Cascade also recognizes a dependent by the name
// that the root's controller gave it.
type Cascade struct {
	Root kube.Object

	adoptable *Adoptable
	// owners has the UIDs of the root and its dependents. unrelated has the UIDs of the other objects that were seen
	// while the root existed.
	owners, unrelated map[string]bool
}

// NewCascade returns the cascade of the rollout's object. If live is not that object, the root is the object as the
// rollout left it, or else its manifest.
func (c Change) NewCascade(live kube.Object) *Cascade {
	root := live
	if c.after != nil && c.after.UID() != live.UID() {
		root = c.after
	}
	if root == nil {
		root = decode(c.Intent.Manifest)
	}
	return &Cascade{Root: root, adoptable: c.adoptable, owners: map[string]bool{root.UID(): true},
		unrelated: map[string]bool{}}
}

// Add reports whether an object is a dependent that is not being deleted yet. Call it for the results of
// DependentQueries in order. isRootDeleted is true once the owner references may have been removed.
func (c *Cascade) Add(o kube.Object, isRootDeleted bool) (Dependent, bool) {
	isOrphan := isRootDeleted && len(o.Owners()) == 0 && !c.unrelated[o.UID()] && c.hasGeneratedName(o) &&
		!c.isOlder(o)
	isKnownJob := o.Ref().HasKind("job") && c.owners[o.UID()] // A manually created Job can have any name.
	if !isOrphan && !isKnownJob && !slices.ContainsFunc(o.Owners(), c.isOwner) && !c.isImplicitDependent(o) {
		c.unrelated[o.UID()] = c.unrelated[o.UID()] || !isRootDeleted
		return Dependent{}, false
	}
	c.owners[o.UID()] = true
	d := Dependent{Identity: IdentityOf(o), Objection: c.findObjection(o)}
	d.RunsRelease = d.Ref.HasKind("replicaSet", "pod") && !c.isOlder(o)
	d.KeepsRoot = d.Objection != "" && !d.Ref.HasKind("job")
	return d, !o.IsTerminating()
}

// Exclude records that a dependent stays, so that its own dependents stay too.
func (c *Cascade) Exclude(d Dependent) { delete(c.owners, d.UID) }

func (c *Cascade) isOwner(reference kube.Object) bool { return c.owners[reference.StringField("uid")] }

func (c *Cascade) isImplicitDependent(o kube.Object) bool {
	ref, name := o.Ref(), c.Root.Ref().Name
	return hasKind(ref, "endpoints") && ref.Name == name ||
		ref.HasKind("secret") && o.Annotation("kubernetes.io/service-account.name") == name
}

func (c *Cascade) findObjection(o kube.Object) string {
	rootTime := creationTime(c.Root)
	switch {
	case o.Ref().HasKind("job"):
		return "is a Job, whose effects cannot be undone"
	case c.isOlder(o):
		return "existed before the rollout"
	case !c.hasGeneratedName(o):
		return "was not created by the rollout"
	case rootTime.IsZero() || c.Root.Ref().IsController() && c.adoptable == nil && creationTime(o).Equal(rootTime):
		return "may have existed before the rollout"
	case slices.ContainsFunc(o.Owners(), func(owner kube.Object) bool { return !c.isOwner(owner) }):
		return "has another owner"
	case hasUnknownFinalizers(o):
		return "has finalizers that may delete data"
	case hasEphemeralClaims(o):
		return "owns volume claims"
	}
	return ""
}

func (c *Cascade) isOlder(o kube.Object) bool {
	return creationTime(o).Before(creationTime(c.Root)) ||
		c.adoptable != nil && slices.Contains(c.adoptable.UIDs, o.UID())
}

// hasGeneratedName reports whether an object has the name that the built-in controllers derive from the root's name.
func (c *Cascade) hasGeneratedName(o kube.Object) bool {
	ref, root := o.Ref(), c.Root.Ref()
	prefix, generateName := root.Name+"-", o.NestedObject("metadata").StringField("generateName")
	switch replicaSet := prefix + o.Labels()["pod-template-hash"]; {
	case hasKind(ref, "endpoints"):
		return hasSelector(c.Root)
	case ref.HasKind("replicaSet"):
		return ref.Name == replicaSet
	case hasKind(ref, "controllerRevision", "job"):
		suffix, found := strings.CutPrefix(ref.Name, prefix)
		return found && !strings.Contains(suffix, "-")
	case root.HasKind("deployment"):
		return generateName == replicaSet+"-"
	}
	return generateName == prefix && !ref.HasKind("secret")
}
