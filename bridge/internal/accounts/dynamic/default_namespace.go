package dynamic

import (
	"context"
	"encoding/json"

	"github.com/fairlead/fairlead/bridge/internal/accounts/inherit"
	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/kubeconfig"
)

// podContext is the context of the kubeconfig that the plugin generates for Clouddriver's service account.
const podContext = "pod"

// InheritDefaultNamespace gives d a default namespace, unless it or its kubeconfig has one. An agent would use
// "default", but Clouddriver's kubectl uses the namespace of its pod.
func (d *Definition) InheritDefaultNamespace(namespace string) error {
	if namespace == "" || namespace == "default" {
		return nil
	}
	if !d.KeepKubeconfig {
		selected, err := currentContext(d.Kubeconfig)
		if err != nil || selected.Namespace != "" {
			return err
		}
	}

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

// inheritFrom keeps the default namespace of a stored account, for example when its credentials are rotated.
func (d *Definition) inheritFrom(row store.DynamicAccount) error {
	var stored struct{ DefaultNamespace string }
	if err := json.Unmarshal([]byte(row.Definition), &stored); err != nil {
		return err
	}
	return d.InheritDefaultNamespace(stored.DefaultNamespace)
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
