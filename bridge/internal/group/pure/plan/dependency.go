package plan

// Rejection is what an API server has examined when it rejects a step. It determines which other objects matter.
type Rejection int

const (
	// InvalidRequest is about the step itself, such as a malformed manifest, an immutable field or an unknown kind.
	InvalidRequest Rejection = iota
	// MissingObject means that the step's object, its namespace or the role that it binds does not exist.
	MissingObject
	// MissingPermission is a denial by RBAC.
	MissingPermission
	// NotAdmitted comes from a check that can examine any object: admission control, or the allocation of a port or an
	// address.
	NotAdmitted
)

// Change is a step that may change its object.
type Change struct {
	Step

	// IsUnrelated is true if RBAC and admission control are assumed to judge the later step regardless of this change.
	IsUnrelated bool
}

// MayResolve reports whether a later step could succeed after the change, although its dry run was rejected. A dry run
// stores nothing, so the API server has judged that step without the change.
func (c Change) MayResolve(rejection Rejection, later Step) bool {
	// The manifest of a recreated object was also validated as a new object, so its delete makes no difference.
	isSameObject := c.Ref.Key() == later.Ref.Key() && !later.IsRecreate
	if isSameObject || c.affectsValidationOf(later) {
		return true
	}

	switch rejection {
	case MissingObject:
		return c.IsNamespaceOf(later) || c.isRoleOf(later)
	case MissingPermission: // Controllers bind roles in a new namespace.
		mayGrant := c.Ref.HasKind("role", "clusterRole", "roleBinding", "clusterRoleBinding") || c.IsNamespaceOf(later)
		return mayGrant && !c.IsUnrelated
	case NotAdmitted:
		return !c.IsUnrelated
	default:
		return false
	}
}

// affectsValidationOf reports whether the step may define the kind of another step, or rewrite its manifest.
func (s Step) affectsValidationOf(other Step) bool {
	if s.Ref.HasKind("customResourceDefinition") {
		return s.Manifest.Defines(other.Ref)
	}
	return s.Ref.HasKind("apiService", "mutatingWebhookConfiguration")
}

// IsNamespaceOf reports whether the step's object may be the namespace of another step. A step without a namespace uses
// the member's default namespace, which can have any name.
func (s Step) IsNamespaceOf(other Step) bool {
	return s.Ref.HasKind("namespace") && (other.Ref.Namespace == s.Ref.Name || other.Ref.Namespace == "")
}

func (s Step) isRoleOf(binding Step) bool {
	return s.Ref.HasKind("role", "clusterRole") &&
		binding.Manifest.NestedObject("roleRef").StringField("name") == s.Ref.Name
}

// IndependentSteps returns the index first, and the indexes of the following steps that may run at the same time. Only
// versions of ConfigMaps and Secrets qualify, because they have no effect until a later step refers to them.
func (p *Plan) IndependentSteps(first int) []int {
	indexes, keys := []int{first}, map[string]bool{}
	for i := first; i < len(p.Steps); i++ {
		s := p.Steps[i]
		if s.IsRecreate || !s.Manifest.IsVersioned() || !s.Ref.HasKind("configMap", "secret") || keys[s.Ref.Key()] {
			break
		}
		if keys[s.Ref.Key()] = true; i > first {
			indexes = append(indexes, i)
		}
	}
	return indexes
}
