// Package deploy embeds the agent's Kubernetes manifests, so that programs can print them without a checkout.
//
// The package must not import other packages of the agent, because the bridge and the CLI import it.
package deploy

import "embed"

// Manifests holds the kustomize base and the RBAC components.
//
//go:embed kustomize/base/serviceaccount.yaml kustomize/base/deployment.yaml kustomize/components/rbac-*/rbac.yaml
var Manifests embed.FS
