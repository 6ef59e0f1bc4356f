// Package apigroup classifies Kubernetes API groups.
package apigroup

import "strings"

// IsBuiltIn reports whether Kubernetes itself serves an API group. The suffix k8s.io is not enough to decide,
// because custom resources such as those of the Gateway API also use it.
func IsBuiltIn(group string) bool {
	switch group {
	case "admissionregistration.k8s.io", "apiextensions.k8s.io", "apiregistration.k8s.io", "certificates.k8s.io",
		"coordination.k8s.io", "discovery.k8s.io", "events.k8s.io", "flowcontrol.apiserver.k8s.io",
		"networking.k8s.io", "node.k8s.io", "rbac.authorization.k8s.io", "resource.k8s.io", "scheduling.k8s.io",
		"storage.k8s.io":
		return true
	}
	// The group of a CustomResourceDefinition must contain a dot.
	return !strings.Contains(group, ".")
}
