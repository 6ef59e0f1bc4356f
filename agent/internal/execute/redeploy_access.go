package execute

import (
	"context"
	"strings"

	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file finds the permissions that a failed redeploy lacks. It needs access reviews, because authorization and
// admission both respond with Forbidden.

// namedAccess is access to one resource, or to all resources if the name is empty.
type namedAccess struct {
	access *linkv1.Access
	name   string
}

// findMissingAccess returns all access that the redeploy needs in addition, or nil if failure has another cause.
func (d *redeploy) findMissingAccess(ctx context.Context, failure error) ([]*linkv1.Access, error) {
	missing, err := d.filterDenied(ctx, d.requestAccess())
	if err != nil {
		return nil, err
	}
	if len(missing) == 0 && !isEscalationError(failure) {
		return nil, nil
	}

	// The API server checks only an authorized request for escalation, so assume that a denied request escalates.
	escalation, err := d.filterDenied(ctx, d.escalationAccess())
	return append(missing, escalation...), err
}

// isEscalationError reports whether the API server refused to let the agent grant permissions. The API server has no
// status reason for that. It responds with NotFound if it cannot check a binding because the role does not exist.
func isEscalationError(err error) bool {
	return apierrors.IsNotFound(err) ||
		strings.Contains(err.Error(), "is attempting to grant RBAC permissions") ||
		strings.Contains(err.Error(), "privileges to use the aggregationRule")
}

// requestAccess returns the access that authorizes the requests of the redeploy.
func (d *redeploy) requestAccess() []namedAccess {
	verbs := []string{"get", "create", "patch", "update"} // The strategy of an unreadable resource is unknown.
	if d.live != nil {
		verbs = []string{deployStrategyOf(d.live).verb()}
	}

	var required []namedAccess
	for _, verb := range verbs {
		name := d.resource.GetName()
		if verb == "create" {
			name = "" // The path of a create request has no name.
		}
		required = append(required, d.newAccess(verb, d.resource.GetResource(), name))
	}
	return required
}

// escalationAccess returns the access that permits a role or a binding with permissions that the agent lacks.
func (d *redeploy) escalationAccess() []namedAccess {
	if d.resource.GetGroup() != rbacv1.GroupName {
		return nil
	}
	resource := d.resource.GetResource()
	if resource == "roles" || resource == "clusterroles" {
		return []namedAccess{d.newAccess("escalate", resource, d.resource.GetName())}
	}

	if d.live != nil {
		role, _, _ := unstructured.NestedStringMap(d.live.Object, "roleRef")
		return []namedAccess{d.newAccess("bind", strings.ToLower(role["kind"])+"s", role["name"])}
	}
	required := []namedAccess{d.newAccess("bind", "clusterroles", "")}
	if resource == "rolebindings" {
		required = append(required, d.newAccess("bind", "roles", ""))
	}
	return required
}

func (d *redeploy) newAccess(verb, resource, name string) namedAccess {
	access := &linkv1.Access{Verb: verb, Group: d.resource.GetGroup(), Resource: resource,
		Namespace: d.resource.GetNamespace()}
	return namedAccess{access: access, name: name}
}

func (d *redeploy) filterDenied(ctx context.Context, required []namedAccess) ([]*linkv1.Access, error) {
	var denied []*linkv1.Access
	for _, r := range required {
		isAllowed, err := d.executor.IsAllowed(ctx, r.access, r.name)
		if err != nil {
			return nil, err
		}
		if !isAllowed {
			denied = append(denied, r.access)
		}
	}
	return denied, nil
}
