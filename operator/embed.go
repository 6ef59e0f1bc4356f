// Package operator holds the manifests that install the plugin and the bridge with kustomize or a Spinnaker operator.
package operator

import "embed"

// Files are the manifests from which "fairlead install" generates its output.
//
//go:embed destinationrule.yml
//go:embed *.yml deck-plugin kustomize kustomize-bridges spinnakerservice monitoring/*.yml monitoring/dashboards
var Files embed.FS
