package readiness

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/internal/health"
)

// This file handles the custom resources that run the pod template of another object, which is their template source.
// A change of the source leaves the generation of such a template user as it is, so the user's status looks current
// before its controller has seen the change.

// Cluster reads the objects on which the health of another object depends.
type Cluster interface {
	// Get returns an object, or nil if the object does not exist.
	Get(kind, namespace, name string) (map[string]any, error)
	// List calls visit for each object of a kind. A kind that does not exist has no objects.
	List(kind, namespace string, visit func(map[string]any)) error
}

// TemplateUserKind is the kind of template users.
const TemplateUserKind = "Rollout.argoproj.io"

// isTemplateUser reports whether an object runs the pod template of another object.
func isTemplateUser(object map[string]any) bool { return argoWorkloadRef(object) != nil }

// UsesTemplateOf reports whether user runs the pod template of source, which must be in the same namespace.
func UsesTemplateOf(user, source map[string]any) bool {
	ref := argoWorkloadRef(user)
	return ref != nil && ref["kind"] == source["kind"] && stringField(ref, "name") == nameOf(source)
}

// ScalesTemplateSource reports whether the controller of user sets the replicas of source.
func ScalesTemplateSource(user, source map[string]any) bool {
	return UsesTemplateOf(user, source) && argoScalesSource(user)
}

// NeedsCluster reports whether the object's health can depend on other objects, which only AssessIn reads.
func (p Policy) NeedsCluster(object map[string]any) bool {
	if isTemplateUser(object) {
		return p.ShouldWaitFor(object)
	}
	return mayDependOnUsers(object)
}

// mayDependOnUsers reports whether an object is a Deployment without replicas. Any other Deployment tests its template
// with its own pods, which saves a list.
func mayDependOnUsers(object map[string]any) bool {
	t := typeOf(object)
	return t.group == "apps" && t.kind == "Deployment" && IsScaledToZero(object)
}

// findAwaitedUsers returns the users of a workload's template that the policy waits for.
func (p Policy) findAwaitedUsers(cluster Cluster, workload map[string]any) (users []map[string]any, _ error) {
	if !mayDependOnUsers(workload) {
		return nil, nil
	}

	err := cluster.List(TemplateUserKind, namespaceOf(workload), func(object map[string]any) {
		if UsesTemplateOf(object, workload) && p.ShouldWaitFor(object) {
			users = append(users, object)
		}
	})
	if err != nil {
		return nil, fmt.Errorf("cannot list %s: %w", TemplateUserKind, err)
	}
	return users, nil
}

// MayRunPods reports whether a workload or an awaited user of its template has replicas, or whether that is unknown.
func (p Policy) MayRunPods(cluster Cluster, workload map[string]any) bool {
	if !IsScaledToZero(workload) {
		return true
	}
	users, err := p.findAwaitedUsers(cluster, workload)
	return err != nil || !hasNoPods(workload, users)
}

// hasNoPods reports whether neither an object nor any user of its template has replicas.
func hasNoPods(object map[string]any, users []map[string]any) bool {
	hasReplicas := func(o map[string]any) bool { return !IsScaledToZero(o) }
	return IsScaledToZero(object) && !slices.ContainsFunc(users, hasReplicas)
}

// assessThroughUsers returns the health of a workload whose own status is healthy. That status says nothing about the
// pods that other resources run from its template, so the least healthy of them decides.
func (p Policy) assessThroughUsers(cluster Cluster, workload map[string]any) Assessment {
	users, err := p.findAwaitedUsers(cluster, workload)
	if err != nil {
		return unknownAssessment(err)
	}

	worst := healthy()
	for _, user := range users {
		status := p.checkTemplateUser(user, workload)
		status.Reason = describeObject(typeOf(user).kind, nameOf(user)) + ": " + status.Reason
		if status.State == health.Failed {
			return overridingAssessment(status)
		}
		if status.State != health.Healthy {
			worst = status
		}
	}
	a := overridingAssessment(worst)
	a.HasNoPods = hasNoPods(workload, users)
	return a
}

// assessTemplateUser returns the health of an awaited template user. cluster may be nil.
func (p Policy) assessTemplateUser(cluster Cluster, user map[string]any) Assessment {
	ref := argoWorkloadRef(user)
	kind, name := stringField(ref, "kind"), stringField(ref, "name")
	if cluster == nil {
		return unknownAssessment(fmt.Errorf("%s was not read", describeObject(kind, name)))
	}

	source, err := cluster.Get(strings.TrimSuffix(kind+"."+typeOf(ref).group, "."), namespaceOf(user), name)
	if err != nil {
		return unknownAssessment(fmt.Errorf("cannot read %s: %w", describeObject(kind, name), err))
	}
	if source == nil {
		return overridingAssessment(progressing(describeObject(kind, name) + " does not exist"))
	}
	return overridingAssessment(p.checkTemplateUser(user, source))
}

// checkTemplateUser returns the health of a template user. A status from before the last change of its source proves
// neither health nor failure.
func (p Policy) checkTemplateUser(user, source map[string]any) health.Status {
	if status, observed := checkObservedGeneration(user); !observed {
		return status
	}
	if argoHasObserved(user, source) {
		return p.findRule(user).check(user)
	}
	// Show the status, because a controller that rejects the template may never record that it has observed it.
	return progressing(fmt.Sprintf("the controller has not observed the latest change of %s (last status: %s)",
		describeObject(typeOf(source).kind, nameOf(source)), cmp.Or(describeStatus(user), "none")))
}

func describeObject(kind, name string) string {
	return fmt.Sprintf("%s %q", oneLine(kind, maxNameLength), oneLine(name, maxNameLength))
}
