package deploy

import (
	"context"
	"fmt"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

// This file rejects a deploy that cannot leave the namespace of its manifests to each member.

// checkDefaultNamespaces applies only to a rollout that has not started.
func (d *Deployer) checkDefaultNamespaces(ctx context.Context, r *rolloutRequest,
	m *clouddriverv1.RolloutRequest) error {
	if r.action() != history.Deploy {
		return nil
	}
	if m.GetChecksDefaultNamespace() {
		if err := d.requireAllowedNamespaces(ctx, r); err != nil {
			return err
		}
	}
	strategy := m.GetRolloutStrategy()
	if strategy == "" || strings.EqualFold(strategy, "none") {
		return nil
	}
	return d.requireCommonNamespaces(ctx, r, strategy)
}

// stepsWithoutNamespace returns the steps of a member whose manifests have no namespace.
func (r *rolloutRequest) stepsWithoutNamespace(member string) (steps []plan.Step) {
	p := r.Plans[member].Plan
	if p == nil {
		return nil
	}
	for _, step := range p.Steps {
		if step.Manifest != nil && step.Ref.Namespace == "" {
			steps = append(steps, step)
		}
	}
	return steps
}

// requireAllowedNamespaces does for each member what Clouddriver does for a single account.
func (d *Deployer) requireAllowedNamespaces(ctx context.Context, r *rolloutRequest) error {
	for _, member := range r.Members {
		for _, step := range r.stepsWithoutNamespace(member) {
			namespace, isAllowed := d.Directory.ResolveNamespace(ctx, member, step.Ref)
			if isAllowed {
				continue
			}
			if namespace == "" {
				return unknownNamespaceError(member, step)
			}
			return fmt.Errorf("%s has no namespace, and the namespaces or omitNamespaces of %s exclude its "+
				"default namespace %q; set the namespace in the manifest", step.Ref, member, namespace)
		}
	}
	return nil
}

func unknownNamespaceError(member string, step plan.Step) error {
	return fmt.Errorf("%s has no namespace, and the default namespace of %s is unknown; set the namespace in the "+
		"manifest, or connect a current agent for that account", step.Ref, member)
}

// requireCommonNamespaces protects the stages that follow a rollout strategy. Orca reads the namespace from the result
// of one member, and then disables or deletes the other versions in that namespace of every member.
func (d *Deployer) requireCommonNamespaces(ctx context.Context, r *rolloutRequest, strategy string) error {
	var firstMember, firstNamespace string
	for _, member := range r.Members {
		for _, step := range r.stepsWithoutNamespace(member) {
			if !step.Ref.HasKind("replicaSet") {
				continue
			}
			namespace, _ := d.Directory.ResolveNamespace(ctx, member, step.Ref)
			if namespace == "" {
				return unknownNamespaceError(member, step)
			}
			if firstMember == "" {
				firstMember = member
				firstNamespace = namespace
			}
			if namespace != firstNamespace {
				return fmt.Errorf("the strategy %.32q needs one namespace, but %s would go to %q in %s "+
					"and to %q in %s; set the namespace in the manifest, or use one group for each namespace",
					strategy, step.Ref, firstNamespace, firstMember, namespace, member)
			}
		}
	}
	return nil
}
