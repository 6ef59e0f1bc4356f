package join

import "fmt"

// namespaceFormat is the agent's Namespace. Its argument is the name. It has no labels, because it can already exist
// and contain other workloads.
const namespaceFormat = `apiVersion: v1
kind: Namespace
metadata:
  name: %q
  # Argo CD and Flux keep the namespace when this agent is removed.
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
---
`

// createNamespaceCommand returns a command that creates the namespace if it is missing. "kubectl apply" would remove
// the labels and annotations of an existing namespace.
func (p *Plan) createNamespaceCommand() string {
	if p.OmitsNamespace {
		return ""
	}
	return fmt.Sprintf("%s get namespace %s >/dev/null 2>&1 ||\n  %[1]s create namespace %[2]s --save-config\n",
		scriptKubectl, p.Namespace)
}
