package dynamic

import (
	"cmp"
	"context"
	"encoding/json"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/inherit"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/kubeconfig"
)

// podContext is the context of the kubeconfig that the plugin generates for Clouddriver's service account.
const podContext = "pod"

// InheritDefaultNamespace gives d the default namespace of a built-in account, unless d has one, or its kubeconfig
// leads to the same one. Clouddriver's kubectl falls back to the namespace of its pod, and from 2026.4 on, Clouddriver
// ignores the kubeconfig's namespace.
func (d *Definition) InheritDefaultNamespace(namespace string) error {
	if namespace == "" {
		return nil
	}
	selected, err := d.contextNamespace()
	if err != nil || cmp.Or(selected, metav1.NamespaceDefault) == namespace {
		return err
	}
	return d.addDefaultNamespace(namespace)
}

// contextNamespace returns the namespace of the kubeconfig's context, or "" if it has none or is not part of d.
func (d *Definition) contextNamespace() (string, error) {
	if d.KeepKubeconfig {
		return "", nil
	}
	selected, err := currentContext(d.Kubeconfig)
	if err != nil {
		return "", err
	}
	return selected.Namespace, nil
}

// addDefaultNamespace sets the default namespace, unless d has one.
func (d *Definition) addDefaultNamespace(namespace string) error {
	var settings map[string]json.RawMessage
	if err := json.Unmarshal([]byte(d.AgentConfigJSON), &settings); err != nil {
		return err
	}
	if settings[inherit.DefaultNamespace] != nil {
		return nil
	}
	value, err := json.Marshal(namespace)
	if err != nil {
		return err
	}
	settings[inherit.DefaultNamespace] = value
	return d.setAgentConfig(settings)
}

// inheritFrom keeps the default namespace of a stored account, for example when its credentials are rotated. A
// namespace in the new kubeconfig replaces it, except in the copy of an account whose namespace Clouddriver ignored.
func (d *Definition) inheritFrom(row store.DynamicAccount) error {
	var stored struct{ DefaultNamespace string }
	if err := json.Unmarshal([]byte(row.Definition), &stored); err != nil {
		return err
	}
	if stored.DefaultNamespace == "" {
		return nil
	}

	selected, err := d.contextNamespace()
	if err != nil {
		return err
	}
	overridesKubeconfig := row.ImportedFrom != "" && stored.DefaultNamespace == metav1.NamespaceDefault
	if overridesKubeconfig {
		return d.addDefaultNamespace(stored.DefaultNamespace)
	}
	if selected != "" {
		return nil
	}
	return d.InheritDefaultNamespace(stored.DefaultNamespace)
}

// withBuiltInNamespace returns the definition for a new copy of a built-in account.
func (s *Service) withBuiltInNamespace(ctx context.Context, d Definition) (Definition, error) {
	namespace, err := s.opts.Registry.BuiltIn().DefaultNamespace(ctx, d.Name)
	if err != nil {
		return d, err
	}
	err = d.InheritDefaultNamespace(namespace)
	return d, err
}

// keepDefaultNamespace changes a definition from Clouddriver so that a sync does not redirect manifests without a
// namespace. Only a user's change of the kubeconfig does that.
func (s *Service) keepDefaultNamespace(ctx context.Context, row store.DynamicAccount, d *Definition) error {
	if err := d.inheritFrom(row); err != nil || d.KeepKubeconfig {
		return err
	}

	// Plugins up to 0.5.0 omit the pod's namespace, so an account that they imported deploys to "default".
	selected, err := currentContext(d.Kubeconfig)
	if err != nil || selected.Name != podContext {
		return err
	}
	text, err := s.Kubeconfig(ctx, row.Name)
	if err != nil {
		return err
	}
	previous, err := currentContext([]byte(text))
	if err != nil || previous.Name != podContext || previous.Namespace != "" {
		return err
	}
	selected.Namespace = ""
	d.Kubeconfig, err = selected.Marshal()
	return err
}

func currentContext(content []byte) (*kubeconfig.Context, error) {
	file, err := kubeconfig.Parse(content)
	if err != nil {
		return nil, err
	}
	return file.Context("")
}
