package join

import "fmt"

// bindsToken reports whether the token is bound to the agent's key, which the agent must therefore store.
func (a *Agent) bindsToken() bool { return a.EnrollWithin != 0 }

// keyStorageFormat has the Secret in which the agent stores its key, and the permission to do so. Its arguments are the
// metadata, the name of the three resources, and the name and namespace of the service account.
//
// The manifest creates the Secret, because RBAC cannot limit "create" to one name. The Secret must have no data field,
// so that applying the manifest again keeps the key.
const keyStorageFormat = `---
# The agent stores its private key here. If you delete or replace this Secret, join the cluster again.
apiVersion: v1
kind: Secret
metadata: %[1]s
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: %[1]s
rules:
  - {apiGroups: [""], resources: [secrets], resourceNames: [%[2]s], verbs: [get, update]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: %[1]s
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: %[2]s}
subjects:
  - {kind: ServiceAccount, name: %[3]s, namespace: %[4]q}
`

// renderKeyStorage returns the resources to append to the agent's RBAC resources, or "" if the agent stores no key.
func (p *Plan) renderKeyStorage(n resourceNames) string {
	if !p.bindsToken() {
		return ""
	}
	return fmt.Sprintf(keyStorageFormat, n.renderMetadata(n.keySecretName(), p.Namespace), n.keySecretName(),
		n.agentName, p.Namespace)
}
