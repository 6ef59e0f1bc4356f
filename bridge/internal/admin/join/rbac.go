package join

import (
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// adminClusterRoleYAML is a ClusterRole with the same rules as cluster-admin.
const adminClusterRoleYAML = `apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: fairlead-agent
rules:
  - {apiGroups: ["*"], resources: ["*"], verbs: ["*"]}
  - {nonResourceURLs: ["*"], verbs: ["*"]}
`

// emptyClusterRoleFormat is a ClusterRole without rules. Its argument is the name.
const emptyClusterRoleFormat = `apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: %s
# The empty list revokes the cluster-wide access of an earlier installation.
rules: []
`

// renderRBAC returns the ServiceAccount, and its roles and bindings.
func (p *Plan) renderRBAC(n resourceNames) (string, error) {
	resources, err := loadEmbeddedResources("base/serviceaccount.yaml")
	if err != nil {
		return "", err
	}
	account := resources["ServiceAccount"]
	account.set("metadata", "name", n.agentName)
	account.set("metadata", "namespace", p.Namespace)
	account.set("metadata", "labels", map[string]string{"app.kubernetes.io/part-of": "fairlead"})

	var documents []*yamlDocument
	switch {
	case len(p.Values.RBAC.Namespaces) == 0:
		documents, err = p.newRoleAndBinding(n, "")
	case n.agentName != defaultAgentName: // Unlike a script, a manifest cannot delete a binding.
		documents, err = parseDocuments(fmt.Appendf(nil, emptyClusterRoleFormat, n.roleName))
	}
	if err != nil {
		return "", err
	}
	for _, namespace := range p.Values.RBAC.Namespaces {
		pair, err := p.newRoleAndBinding(n, namespace)
		if err != nil {
			return "", err
		}
		documents = append(documents, pair...)
	}
	documents = slices.Insert(documents, 0, account)
	for _, d := range documents {
		n.addLabels(d)
	}
	return encodeDocuments(documents...)
}

// newRoleAndBinding returns the resources that grant the RBAC level in a namespace, or in the cluster if namespace is
// empty.
func (p *Plan) newRoleAndBinding(n resourceNames, namespace string) ([]*yamlDocument, error) {
	template := p.RBACLevel
	if p.RBACLevel == rbacNone {
		template = rbacView
	}
	resources, err := loadEmbeddedResources("components/rbac-" + template + "/rbac.yaml")
	if err != nil {
		return nil, err
	}
	role, binding, name := resources["ClusterRole"], resources["ClusterRoleBinding"], n.roleName
	if namespace != "" {
		name = n.namespacedRoleName
	}
	binding.set("metadata", "name", name)
	binding.set("subjects/"+defaultAgentName, "namespace", p.Namespace)
	binding.set("subjects/"+defaultAgentName, "name", n.agentName)
	if name == p.defaultRoleName(rbacAdmin) {
		return []*yamlDocument{binding}, nil
	}
	if p.RBACLevel == rbacAdmin {
		// Bind to a copy of cluster-admin that has the agent's own role name. A binding's roleRef is immutable, and
		// this binding has the same name at every RBAC level. If it referred to cluster-admin directly, the level could
		// not be changed later.
		parsed, err := parseDocuments([]byte(adminClusterRoleYAML))
		if err != nil {
			return nil, err
		}
		role = parsed[0]
	}
	role.set("metadata", "name", name)
	binding.set("roleRef", "name", name)
	rules := role.find("rules")
	if p.RBACLevel == rbacNone {
		rules.Content = nil
	}
	if namespace != "" {
		role.set("", "kind", "Role")
		role.set("metadata", "namespace", namespace)
		binding.set("", "kind", "RoleBinding")
		binding.set("metadata", "namespace", namespace)
		binding.set("roleRef", "kind", "Role")
		rules.Content = slices.DeleteFunc(rules.Content, isClusterRule)
	}
	for _, rule := range p.Values.RBAC.ExtraRules {
		rules.Content = append(rules.Content, role.newNode(role.toFields(rule)))
	}
	return []*yamlDocument{role, binding}, nil
}

// isClusterRule reports whether a built-in rule is for URLs or cluster-scoped resources.
func isClusterRule(rule *yaml.Node) bool {
	resources := findChild(rule, "resources")
	return resources == nil || slices.ContainsFunc(resources.Content, func(name *yaml.Node) bool {
		return slices.Contains([]string{"namespaces", "customresourcedefinitions", "storageclasses"}, name.Value)
	})
}

// deleteOtherRolesCommand returns a command that deletes the agent's Roles outside rbac.namespaces.
func (p *Plan) deleteOtherRolesCommand(kubeContext string, n resourceNames) string {
	terms := append([]string{"metadata.name=" + n.namespacedRoleName}, p.Values.RBAC.Namespaces...)
	return "kubectl --context " + kubeContext + " delete role,rolebinding -A --field-selector '" +
		strings.Join(terms, ",metadata.namespace!=") + "'"
}
