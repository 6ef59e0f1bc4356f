package group

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"

	"k8s.io/apimachinery/pkg/util/yaml"

	"github.com/fairlead/fairlead/bridge/internal/plugin"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// scopeCheck validates one change against the scopes of members.
//
// The group's definition in Clouddriver is not enough: Clouddriver validates only namespaces (KubernetesValidationUtil,
// 2026.2), its copy of the definition lags behind the members, and it takes no part in a sync.
type scopeCheck struct {
	accounts plugin.Accounts
	// targets parses the change at most once, and only if a member is restricted.
	targets func() ([]target, error)
}

// target is the normalized kind and the namespace of a resource that a change modifies.
type target struct{ kind, namespace string }

func (g *Groups) newScopeCheck(op *linkv1.Operation) scopeCheck {
	return scopeCheck{
		accounts: g.Accounts,
		targets:  sync.OnceValues(func() ([]target, error) { return changeTargets(op) }),
	}
}

// validate returns an error unless the current definition of member allows the change.
func (c scopeCheck) validate(ctx context.Context, member string) error {
	const unknown = "cannot check the account's namespace and kind restrictions"
	account, found := c.accounts.Find(ctx, member)
	if !found {
		return errors.New(unknown + ": account not found")
	}
	allowed := accountScope(account.Declared)
	if allowed.unrestricted() {
		return nil
	}
	targets, err := c.targets()
	if err != nil {
		return fmt.Errorf("%s: %w", unknown, err)
	}
	for _, t := range targets {
		// Clouddriver also accepts an empty namespace for the member itself: the resource is cluster-scoped, or it
		// goes to the default namespace of the member's kubeconfig.
		if t.namespace != "" && !allowed.allowsNamespace(t.namespace) {
			return fmt.Errorf("namespace %.63q is not allowed by the account's namespaces or omitNamespaces",
				t.namespace)
		}
		if !allowed.allowsKind(t.kind) {
			return fmt.Errorf("kind %.253q is not allowed by the account's kinds or omitKinds", t.kind)
		}
	}
	return nil
}

// validateScope returns the error for Clouddriver if any member, connected or not, does not allow op. Otherwise it
// returns nil.
func (g *Groups) validateScope(ctx context.Context, r *Rule, members []string, op *linkv1.Operation) *linkv1.Outcome {
	check := g.newScopeCheck(op)
	var problems []string
	for _, member := range members {
		if err := check.validate(ctx, member); err != nil {
			problems = append(problems, member+": "+err.Error())
		}
	}
	if len(problems) == 0 {
		return nil
	}
	return refusal(fmt.Sprintf("group %s: %d of %d member accounts do not allow this change; nothing was changed",
		r.Name, len(problems), len(members)), problems)
}

// changeTargets returns the resources that op modifies. An unknown operation is an error, so that a new operation
// cannot bypass the check.
func changeTargets(op *linkv1.Operation) ([]target, error) {
	var named interface {
		GetKind() string
		GetNamespace() string
	}
	switch o := op.GetOperation().(type) {
	case *linkv1.Operation_Apply:
		return manifestTargets(o.Apply.GetManifests(), o.Apply.GetNamespace())
	case *linkv1.Operation_Create:
		return manifestTargets(o.Create.GetManifests(), o.Create.GetNamespace())
	case *linkv1.Operation_Replace:
		return manifestTargets(o.Replace.GetManifests(), o.Replace.GetNamespace())
	case *linkv1.Operation_Delete:
		named = o.Delete
	case *linkv1.Operation_Scale:
		named = o.Scale
	case *linkv1.Operation_Patch:
		named = o.Patch
	case *linkv1.Operation_RolloutUndo:
		named = o.RolloutUndo
	case *linkv1.Operation_RolloutPause:
		named = o.RolloutPause
	case *linkv1.Operation_RolloutResume:
		named = o.RolloutResume
	case *linkv1.Operation_RolloutRestart:
		named = o.RolloutRestart
	default:
		return nil, errors.New("unsupported operation")
	}
	return []target{{kind: normalizeKind(named.GetKind()), namespace: named.GetNamespace()}}, nil
}

// manifestTargets returns the resources in a stream of manifests. It must find the same resources as the agent, so it
// uses kubectl's decoder, and it decodes into maps because struct fields would match case-insensitively.
func manifestTargets(manifests []byte, defaultNamespace string) (targets []target, err error) {
	const bufferBytes = 4096
	decoder := yaml.NewYAMLOrJSONDecoder(bytes.NewReader(manifests), bufferBytes)
	for {
		var document map[string]any
		switch err := decoder.Decode(&document); {
		case errors.Is(err, io.EOF):
			return targets, nil
		case err != nil:
			// The decoder's error can quote the contents of a Secret.
			return nil, errors.New("a manifest is not a valid JSON or YAML object")
		case document == nil:
			continue
		}
		if targets, err = appendTargets(targets, document, "", "", defaultNamespace); err != nil {
			return nil, err
		}
	}
}

// appendTargets appends a resource, or the items of a list. The last three arguments are defaults. As in kubectl, an
// item that has neither an apiVersion nor a kind inherits both from its list, such as a SecretList.
func appendTargets(targets []target, resource map[string]any, apiVersion, kind, namespace string) ([]target, error) {
	if v, k := stringField(resource, "apiVersion"), stringField(resource, "kind"); v != "" || k != "" {
		apiVersion, kind = v, k
	}
	if kind == "" {
		return nil, errors.New("a manifest has no kind")
	}
	items, isList := resource["items"].([]any)
	if !isList {
		metadata, _ := resource["metadata"].(map[string]any)
		return append(targets, target{
			kind:      string(cats.TypeOf(apiVersion, kind)),
			namespace: cmp.Or(stringField(metadata, "namespace"), namespace),
		}), nil
	}
	for _, item := range items {
		fields, _ := item.(map[string]any)
		var err error
		targets, err = appendTargets(targets, fields, apiVersion, strings.TrimSuffix(kind, "List"), namespace)
		if err != nil {
			return nil, err
		}
	}
	return targets, nil
}

func stringField(fields map[string]any, name string) string {
	value, _ := fields[name].(string)
	return value
}
