package cluster

import (
	"slices"

	"github.com/fairlead/fairlead/agent/internal/config"
)

// applicationAnnotation is set by Spinnaker on everything that it deploys. The built-in provider's onlySpinnakerManaged
// setting checks it.
const applicationAnnotation = "moniker.spinnaker.io/application"

// resourceFilter selects the resources that an account caches.
type resourceFilter struct {
	omitNamespaces       []string
	onlySpinnakerManaged bool
}

func newResourceFilter(a config.Account, onlyManaged bool) resourceFilter {
	return resourceFilter{omitNamespaces: a.OmitNamespaces, onlySpinnakerManaged: a.OnlySpinnakerManaged || onlyManaged}
}

func (f resourceFilter) includes(object map[string]any) bool {
	metadata, _ := object["metadata"].(map[string]any)
	if len(f.omitNamespaces) > 0 {
		namespace, _ := metadata["namespace"].(string)
		if namespace != "" && slices.Contains(f.omitNamespaces, namespace) {
			return false
		}
	}
	if f.onlySpinnakerManaged {
		annotations, _ := metadata["annotations"].(map[string]any)
		application, _ := annotations[applicationAnnotation].(string)
		return application != ""
	}
	return true
}
