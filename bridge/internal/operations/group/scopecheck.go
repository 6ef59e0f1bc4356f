package group

import (
	"context"
	"errors"
	"fmt"

	"github.com/fairlead/fairlead/bridge/internal/operations/group/plan"
)

// validateScope returns an error unless the current definition of a member allows every step of a plan.
//
// The group's definition in Clouddriver is not enough: Clouddriver validates only namespaces (KubernetesValidationUtil,
// 2026.2), its copy of the definition lags behind the members, and it takes no part in a sync.
func (g *Groups) validateScope(ctx context.Context, member string, p *plan.Plan) error {
	account, found := g.Accounts.Find(ctx, member)
	if !found {
		return errors.New("cannot check the account's namespace and kind restrictions: account not found")
	}
	allowed := accountScope(account.Declared)
	if allowed.unrestricted() {
		return nil
	}
	for _, step := range p.Steps {
		// Clouddriver also accepts an empty namespace for the member itself: the resource is cluster-scoped, or it
		// goes to the default namespace of the member's kubeconfig.
		if namespace := step.Ref.Namespace; namespace != "" && !allowed.allowsNamespace(namespace) {
			return fmt.Errorf("namespace %.63q is not allowed by the account's namespaces or omitNamespaces", namespace)
		}
		// Clouddriver patches the pods of a workload that it enables or disables, whatever the account's kinds are.
		if kind := plan.NormalizeKind(step.Ref.Kind); !step.Traffic && !allowed.allowsKind(kind) {
			return fmt.Errorf("kind %.253q is not allowed by the account's kinds or omitKinds", kind)
		}
	}
	return nil
}

// outOfScope returns the members, connected or not, that do not allow their plans, with the reasons.
func (e *execution) outOfScope(ctx context.Context) map[string]error {
	rejected := map[string]error{}
	for _, member := range e.members {
		if p := e.plans[member]; !p.failed() {
			if err := e.g.validateScope(ctx, member, p.Plan); err != nil {
				rejected[member] = err
			}
		}
	}
	return rejected
}
