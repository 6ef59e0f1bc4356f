package join

import (
	"fmt"
	"slices"
	"strings"
)

// tokenIDAnnotation restarts the pods when an account is joined again, because the agent does not reload the bridge's
// address and pin. A token's ID is not secret.
const tokenIDAnnotation = "fairlead.io/token-id"

// manifest returns all resources of the agent, in the order in which they must be created.
func (in *Installation) manifest(n names) (string, error) {
	rbac, err := in.rbac(n)
	if err != nil {
		return "", err
	}
	deployment, err := in.deployment(n)
	if err != nil {
		return "", err
	}
	// The Namespace has no labels, because it may already exist and contain other workloads.
	namespace := fmt.Sprintf("apiVersion: v1\nkind: Namespace\nmetadata: {name: %q}\n", in.Namespace)
	return strings.Join([]string{namespace, rbac, in.secret(n), in.configMap(n), deployment}, "---\n"), nil
}

func (in *Installation) secret(n names) string {
	return fmt.Sprintf("apiVersion: v1\nkind: Secret\nmetadata: {name: %s, namespace: %q}\nstringData: {token: %s}\n",
		n.secret(), in.Namespace, in.Token)
}

func (p *Plan) configMap(n names) string {
	var text strings.Builder
	fmt.Fprintf(&text, "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: %s, namespace: %q}\n", n.agent, p.Namespace)
	text.WriteString("data:\n  fairlead-agent.yml: |\n")
	for line := range strings.Lines(p.configuration()) {
		text.WriteString("    " + line)
	}
	return text.String()
}

// adminRole has the rules of cluster-admin.
const adminRole = `apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: fairlead-agent
rules:
  - {apiGroups: ["*"], resources: ["*"], verbs: ["*"]}
  - {nonResourceURLs: ["*"], verbs: ["*"]}
`

// rbac returns the ServiceAccount, the ClusterRole and the ClusterRoleBinding.
func (p *Plan) rbac(n names) (string, error) {
	resources, err := load("base/serviceaccount.yaml", "components/rbac-"+p.RBAC+"/rbac.yaml")
	if err != nil {
		return "", err
	}
	account, role, binding := resources["ServiceAccount"], resources["ClusterRole"], resources["ClusterRoleBinding"]
	if p.RBAC == levelAdmin && n.agent != defaultName {
		// The binding keeps its name at every level, and its roleRef is immutable, so it cannot refer to cluster-admin.
		parsed, err := parse([]byte(adminRole))
		if err != nil {
			return "", err
		}
		role = parsed[0]
	}
	account.set("metadata", "name", n.agent)
	account.set("metadata", "namespace", p.Namespace)
	account.set("metadata", "labels", map[string]string{"app.kubernetes.io/part-of": "fairlead"})
	binding.set("metadata", "name", n.role)
	binding.set("subjects/"+defaultName, "namespace", p.Namespace)
	binding.set("subjects/"+defaultName, "name", n.agent)
	if role != nil {
		role.set("metadata", "name", n.role)
		binding.set("roleRef", "name", n.role)
	}
	return encode(slices.DeleteFunc([]*document{account, role, binding}, func(d *document) bool { return d == nil })...)
}

func (in *Installation) deployment(n names) (string, error) {
	resources, err := load("base/deployment.yaml")
	if err != nil {
		return "", err
	}
	const pod = "spec/template/spec"
	d := resources["Deployment"]
	d.set("metadata", "name", n.agent)
	d.set("metadata", "namespace", in.Namespace)
	d.set("metadata/labels", "app.kubernetes.io/part-of", "fairlead")
	// A selector is immutable, so agents with the default name keep the selector that they have always had.
	if n.agent != defaultName {
		for _, path := range []string{"metadata/labels", "spec/selector/matchLabels", "spec/template/metadata/labels"} {
			d.set(path, "app.kubernetes.io/instance", n.agent)
		}
	}
	d.set("spec/template/metadata", "annotations", map[string]string{tokenIDAnnotation: in.TokenID})
	d.set(pod, "serviceAccountName", n.agent)
	d.set(pod+"/containers/agent", "image", in.Image())
	d.set(pod+"/volumes/config/configMap", "name", n.agent)
	d.set(pod+"/volumes/token/secret", "secretName", n.secret())
	if in.ImagePullSecret != "" {
		d.set(pod, "imagePullSecrets", []map[string]string{{"name": in.ImagePullSecret}})
	}
	if in.OpenShift {
		d.remove(pod+"/securityContext", "runAsUser", "runAsGroup", "fsGroup")
	}
	return encode(d)
}
