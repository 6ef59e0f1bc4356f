package render

import (
	"maps"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/bridge/internal/install/yamledit"
	"github.com/fairlead/fairlead/operator"
)

// setIstioAnnotations adds the annotations of a service's pods, if it has any, to the mapping at a path below n.
func (c *customizer) setIstioAnnotations(service string, n *yaml.Node, path ...string) {
	annotations := c.Istio.PodAnnotations[service]
	for _, key := range slices.Sorted(maps.Keys(annotations)) {
		yamledit.Set(yamledit.EnsureMapping(n, path...), key, yamledit.Quoted(annotations[key]))
	}
}

// annotatePods is like setIstioAnnotations for a Deployment, or a patch for one.
func (c *customizer) annotatePods(service string, deployment *yaml.Node) {
	c.setIstioAnnotations(service, deployment, "spec", "template", "metadata", "annotations")
}

// addDestinationRule adds the rule for the agents' Service. It is optional unless the cluster is known to need it,
// because a cluster without Istio rejects it.
func (r *renderer) addDestinationRule(files FileSet) error {
	const source = "destinationrule.yml"
	name := optionalDir + "/" + source
	if r.Istio.NeedsDestinationRule {
		name = componentDir + "/" + source
	}
	if err := r.addEmbeddedFiles(files, name, operator.Files, source); err != nil {
		return err
	}
	metadata := yamledit.Get(files[name].root(), "metadata")
	yamledit.Set(metadata, "namespace", yamledit.Scalar(r.Namespace))
	yamledit.Set(yamledit.Get(files[name].root(), "spec"), "host", yamledit.Scalar(r.AgentAccess.ServiceName))
	if r.Istio.NeedsDestinationRule {
		r.setNamespace(metadata)
		yamledit.PutItem(files[componentDir+"/"+KustomizationFile].root(), "resources", yamledit.Scalar(source))
	}
	return nil
}
