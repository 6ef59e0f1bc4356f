package spinnaker

import (
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Method is a way to install the plugin and the bridge.
type Method string

// Kustomize, Operator and Halyard name the tool that installed Spinnaker. These three methods add the bridge as a
// sidecar of Clouddriver. Standalone runs the bridge as a separate Deployment and adds only the plugin to Clouddriver.
const (
	Kustomize  Method = "kustomize"
	Operator   Method = "operator"
	Halyard    Method = "halyard"
	Standalone Method = "standalone"
)

// MethodNames returns the names of all install methods.
func MethodNames() []string {
	return []string{string(Kustomize), string(Operator), string(Halyard), string(Standalone)}
}

// DetectInstallMethod returns the tool that created a Deployment. It checks for an operator first, because the
// operators run Halyard internally and their Deployments can have Halyard's labels.
func DetectInstallMethod(d *appsv1.Deployment) Method {
	managedBy := d.Labels[managedByLabel]
	switch {
	case slices.ContainsFunc(d.OwnerReferences, func(r metav1.OwnerReference) bool {
		return r.Kind == SpinnakerServiceKind
	}),
		managedBy == "spinnaker-operator":
		return Operator
	case managedBy == "halyard":
		return Halyard
	}
	return Kustomize
}
