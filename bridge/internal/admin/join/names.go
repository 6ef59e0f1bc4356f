package join

import (
	"crypto/sha256"
	"fmt"
	"regexp"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"
)

// defaultAgentName is the name of the agent in the checked-in manifests.
const defaultAgentName = "fairlead-agent"

// maxSuffixLength limits the account-specific part of an agent's name. It keeps pod names, including the suffixes that
// Kubernetes adds, within the 63 characters of a host name.
const maxSuffixLength = 31

// nonLabelCharacterPattern matches each character that a DNS label cannot contain.
var nonLabelCharacterPattern = regexp.MustCompile(`[^a-z0-9-]`)

// These labels select the resources of one agent. The namespace label is needed because ClusterRoles are not
// namespaced, and agents in two namespaces can have the same name. app.kubernetes.io/instance is not used, because Helm
// and Argo CD also set it.
const (
	nameLabel      = "fairlead.io/agent-name"
	namespaceLabel = "fairlead.io/agent-namespace"
)

// resourceNames holds the names of an agent's resources.
type resourceNames struct {
	// agentName is the name of the ServiceAccount, the ConfigMap and the Deployment.
	agentName string
	// roleName is the name of the ClusterRole and the ClusterRoleBinding.
	roleName string
	// namespacedRoleName is the name of the Role and the RoleBinding in each of rbac.namespaces. It includes the
	// agent's namespace, because agents of the same name can deploy to one namespace.
	namespacedRoleName string
	// labels select the agent's resources. They are empty for the default names.
	labels map[string]string
}

func (n resourceNames) secretName() string { return n.agentName + "-token" }

func (n resourceNames) keySecretName() string { return n.agentName + "-identity" }

// defaultResourceNames returns the names in the checked-in manifests, which allow one agent in each namespace. The
// scripts must keep these names to upgrade existing agents in place.
func (p *Plan) defaultResourceNames() resourceNames {
	return resourceNames{agentName: defaultAgentName, roleName: p.defaultRoleName(p.RBACLevel),
		namespacedRoleName: defaultAgentName + ":" + p.Namespace}
}

func (p *Plan) defaultRoleName(level string) string {
	return defaultAgentName + "-" + level + "." + p.Namespace
}

// accountResourceNames returns names that are unique to the account. With shared names, "kubectl apply" could overwrite
// the ConfigMap of another account's agent, which would then remove that account from Spinnaker.
//
// The role's name does not include the RBAC level, so that applying a lower level revokes the higher one.
func (p *Plan) accountResourceNames() resourceNames {
	suffix := p.Account
	if len(suffix) > maxSuffixLength || len(validation.IsDNS1123Label(suffix)) > 0 {
		hash := sha256.Sum256([]byte(p.Account))
		suffix = nonLabelCharacterPattern.ReplaceAllString(strings.ToLower(suffix), "-")
		suffix = fmt.Sprintf("%.*s-%x", maxSuffixLength-9, suffix, hash[:4])
	}
	agent, role := defaultAgentName+"-"+suffix, defaultAgentName+":"+p.Namespace+":"+suffix
	return resourceNames{agentName: agent, roleName: role, namespacedRoleName: role,
		labels: map[string]string{nameLabel: agent, namespaceLabel: p.Namespace}}
}
