package join

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// tokenIDAnnotation is a pod annotation that holds the enrollment token's ID, which is not secret. Every "fairlead
// agent join" creates a new token, so the annotation changes and the pods restart. The restart is needed because the
// agent does not reload the bridge's address.
const tokenIDAnnotation = "fairlead.io/token-id"

// The paths of the pod and its container in the Deployment.
const (
	podPath       = "spec/template/spec"
	containerPath = podPath + "/containers/agent"
)

// manifestHeaderFormat is the comment at the top of a manifest that has the Namespace. Its argument is the agent's
// label selector.
const manifestHeaderFormat = `# Do not run "kubectl delete -f" on this file. That deletes the whole namespace,
# including other agents; --create-namespace=false omits it. To delete only this agent, run:
#   kubectl delete deployment,configmap,secret,serviceaccount,role,rolebinding,clusterrole,clusterrolebinding -A \
#     -l %s
`

// renderAccountManifest returns a manifest whose resources are named and labeled after the account.
func (in *Installation) renderAccountManifest() (string, error) {
	n := in.accountResourceNames()
	manifest, err := in.renderManifest(n)
	if err != nil || in.OmitsNamespace {
		return manifest, err
	}
	selector := nameLabel + "=" + n.agentName + "," + namespaceLabel + "=" + in.Namespace
	return fmt.Sprintf(manifestHeaderFormat+namespaceFormat, selector, in.Namespace) + manifest, nil
}

// addLabels adds the agent's labels to a resource.
func (n resourceNames) addLabels(d *yamlDocument) {
	for _, key := range slices.Sorted(maps.Keys(n.labels)) {
		if findChild(d.find("metadata"), "labels") == nil {
			d.set("metadata", "labels", map[string]string{key: n.labels[key]})
		}
		d.set("metadata/labels", key, n.labels[key])
	}
}

// renderMetadata returns the metadata of a namespaced resource as one line of YAML.
func (n resourceNames) renderMetadata(name, namespace string) string {
	if len(n.labels) == 0 {
		return fmt.Sprintf("{name: %s, namespace: %q}", name, namespace)
	}
	return fmt.Sprintf("{name: %s, namespace: %q, labels: {%s: %q, %s: %q}}", name, namespace,
		nameLabel, n.labels[nameLabel], namespaceLabel, n.labels[namespaceLabel])
}

// renderManifest returns the resources that belong only to the agent, in the order in which they must be created.
func (in *Installation) renderManifest(n resourceNames) (string, error) {
	rbac, err := in.renderRBAC(n)
	if err != nil {
		return "", err
	}
	deployment, err := in.renderDeployment(n)
	if err != nil {
		return "", err
	}
	return strings.Join([]string{rbac + in.renderKeyStorage(n), in.renderSecret(n),
		in.renderConfigMap(n), deployment}, "---\n"), nil
}

func (in *Installation) renderSecret(n resourceNames) string {
	return fmt.Sprintf("apiVersion: v1\nkind: Secret\nmetadata: %s\nstringData: {token: %s}\n",
		n.renderMetadata(n.secretName(), in.Namespace), in.Token)
}

func (p *Plan) renderConfigMap(n resourceNames) string {
	var text strings.Builder
	fmt.Fprintf(&text, "apiVersion: v1\nkind: ConfigMap\nmetadata: %s\n", n.renderMetadata(n.agentName, p.Namespace))
	text.WriteString("data:\n  fairlead-agent.yml: |\n")
	for line := range strings.Lines(p.renderAgentConfig(n)) {
		text.WriteString("    " + line)
	}
	return text.String()
}

func (in *Installation) renderDeployment(n resourceNames) (string, error) {
	resources, err := loadEmbeddedResources("base/deployment.yaml")
	if err != nil {
		return "", err
	}
	d := resources["Deployment"]
	d.set("metadata", "name", n.agentName)
	d.set("metadata", "namespace", in.Namespace)
	d.set("metadata/labels", "app.kubernetes.io/part-of", "fairlead")
	n.addLabels(d)
	// Add the instance label only to agents that are named after an account. A Deployment's selector is immutable, so
	// existing agents with the default name must keep their current selector.
	if n.agentName != defaultAgentName {
		for _, path := range []string{"metadata/labels", "spec/selector/matchLabels", "spec/template/metadata/labels"} {
			d.set(path, "app.kubernetes.io/instance", n.agentName)
		}
	}
	d.set("spec/template/metadata", "annotations", map[string]string{tokenIDAnnotation: in.TokenID})
	d.set(podPath, "serviceAccountName", n.agentName)
	d.set(containerPath, "image", in.Image())
	d.set(podPath+"/volumes/config/configMap", "name", n.agentName)
	d.set(podPath+"/volumes/token/secret", "secretName", n.secretName())
	if in.ImagePullSecret != "" {
		d.set(podPath, "imagePullSecrets", []map[string]string{{"name": in.ImagePullSecret}})
	}
	if in.OpenShift {
		d.remove(podPath+"/securityContext", "runAsUser", "runAsGroup", "fsGroup")
	}
	if err := in.Values.applyToDeployment(d); err != nil {
		return "", err
	}
	return encodeDocuments(d)
}
