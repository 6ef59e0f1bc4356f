package join

import (
	"crypto/sha256"
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"
)

// defaultName is the name of the agent in the checked-in manifests.
const defaultAgentName = "fairlead-agent"

// maxSuffixLength leaves room for the suffixes of a pod's name within a host name of 63 characters.
const maxSuffixLength = 31

// The labels that select one exported agent. The namespace is a label too, because agents with the same name in two
// namespaces each have a ClusterRole. app.kubernetes.io/instance does not fit, because Helm and Argo CD also set it.
const (
	nameLabel      = "fairlead.io/agent-name"
	namespaceLabel = "fairlead.io/agent-namespace"
)

// resourceNames holds the names of an agent's resources.
type resourceNames struct {
	// agent names the ServiceAccount, the ConfigMap and the Deployment.
	agentName string
	// role names the ClusterRole and the ClusterRoleBinding.
	roleName string
	// labels select the agent's resources. They are empty for the default names.
	labels map[string]string
}

func (n resourceNames) secretName() string { return n.agentName + "-token" }

// defaultNames returns the names in the checked-in manifests, which allow one agent in each namespace. The scripts
// must keep these names to upgrade existing agents in place.
func (p *Plan) defaultResourceNames() resourceNames {
	return resourceNames{agentName: defaultAgentName, roleName: p.defaultRoleName(p.RBAC)}
}

func (p *Plan) defaultRoleName(level string) string {
	return defaultAgentName + "-" + level + "." + p.Namespace
}

// accountNames returns names that are unique to the account. "kubectl apply" cannot check what it overwrites, and an
// agent removes an account from Spinnaker when the account disappears from its ConfigMap.
//
// The role's name does not include the RBAC level, so that applying a lower level revokes the higher one.
func (p *Plan) accountResourceNames() resourceNames {
	suffix := p.Account
	if len(suffix) > maxSuffixLength || len(validation.IsDNS1123Label(suffix)) > 0 {
		hash := sha256.Sum256([]byte(p.Account))
		suffix = strings.NewReplacer(".", "-", "_", "-").Replace(strings.ToLower(suffix))
		suffix = fmt.Sprintf("%.*s-%x", maxSuffixLength-9, suffix, hash[:4])
	}
	agent := defaultAgentName + "-" + suffix
	return resourceNames{agentName: agent, roleName: defaultAgentName + ":" + p.Namespace + ":" + suffix,
		labels: map[string]string{nameLabel: agent, namespaceLabel: p.Namespace}}
}
