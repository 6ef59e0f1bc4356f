package spinnaker

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
)

const (
	NameLabel           = "app.kubernetes.io/name"
	managedByLabel      = "app.kubernetes.io/managed-by"
	BridgeContainerName = "fairlead-bridge"
	BridgeConfigMap     = "fairlead-bridge-config"
	PluginContainerName = "fairlead-plugin"
	ConfigDirectory     = "/opt/spinnaker/config"
	// AgentsLabel marks the pods that agents connect to, with Halyard or an operator.
	AgentsLabel = "fairlead.io/agents"
)

// SplitClouddriverServices returns the service names of a Clouddriver that is split into several Deployments (Halyard's
// high availability mode). Agents connect to the first service, because it runs operations.
func SplitClouddriverServices() []string {
	return []string{"clouddriver-rw", "clouddriver-caching", "clouddriver-ro", "clouddriver-ro-deck"}
}

// AllClouddriverServices returns the service names of both layouts.
func AllClouddriverServices() []string { return append(SplitClouddriverServices(), "clouddriver") }

// ClouddriverSortOrder returns the sort order of a Clouddriver Deployment. The service that agents connect to has the
// lowest rank. It returns -1 if the Deployment does not run Clouddriver.
func ClouddriverSortOrder(d *appsv1.Deployment) int {
	return slices.Index(slices.Insert(SplitClouddriverServices(), 1, "clouddriver"), ServiceName(d))
}

// ServiceName returns the name of the Spinnaker service that a Deployment runs, such as "gate" or "clouddriver-rw".
func ServiceName(d *appsv1.Deployment) string {
	if name := strings.TrimPrefix(d.Name, "spin-"); slices.Contains(SplitClouddriverServices(), name) {
		return name
	}
	return cmp.Or(d.Spec.Template.Labels[NameLabel], strings.TrimPrefix(d.Name, "spin-"))
}

// MainContainer returns the container that runs the Spinnaker service.
func MainContainer(d *appsv1.Deployment) *corev1.Container {
	containers := d.Spec.Template.Spec.Containers
	service := ServiceName(d)
	family, _, _ := strings.Cut(service, "-")
	for _, name := range []string{service, family, d.Name} {
		if c := FindContainer(d, name); c != nil {
			return c
		}
	}
	if len(containers) == 0 {
		return &corev1.Container{}
	}
	return &containers[0]
}

func FindContainer(d *appsv1.Deployment, name string) *corev1.Container {
	containers := d.Spec.Template.Spec.Containers
	if i := slices.IndexFunc(containers, func(c corev1.Container) bool { return c.Name == name }); i >= 0 {
		return &containers[i]
	}
	return nil
}

// Installation holds the Deployments of one Spinnaker installation, from the cluster or from a built
// kustomization.
type Installation struct {
	Deployments []appsv1.Deployment
	// Clouddrivers holds the Clouddriver Deployments, and is never empty. Agents connect to the first Deployment.
	Clouddrivers []*appsv1.Deployment
}

// FindInstallation returns the installation that deployments belong to, or nil if none of them runs Clouddriver.
// location names the source of the Deployments in error messages.
func FindInstallation(deployments []appsv1.Deployment, location string) (*Installation, error) {
	s := &Installation{Deployments: deployments}
	for i := range deployments {
		if ClouddriverSortOrder(&deployments[i]) >= 0 {
			s.Clouddrivers = append(s.Clouddrivers, &deployments[i])
		}
	}
	if len(s.Clouddrivers) == 0 {
		return nil, nil
	}
	slices.SortStableFunc(s.Clouddrivers, func(a, b *appsv1.Deployment) int {
		return ClouddriverSortOrder(a) - ClouddriverSortOrder(b)
	})
	for i, d := range s.Clouddrivers[1:] {
		previous := s.Clouddrivers[i]
		if ClouddriverSortOrder(d) == ClouddriverSortOrder(previous) || d.Namespace != previous.Namespace ||
			DetectInstallMethod(d) != DetectInstallMethod(previous) {
			return nil, fmt.Errorf("found several Spinnaker installations in %s (Deployments %s and %s); remove one, "+
				"or pass --offline with a --base that contains only one", location, previous.Name, d.Name)
		}
	}
	return s, nil
}

// ServiceDeployments returns the Deployments that run a Spinnaker service, such as "gate".
func (s *Installation) ServiceDeployments(service string) (found []*appsv1.Deployment) {
	for i := range s.Deployments {
		if ServiceName(&s.Deployments[i]) == service {
			found = append(found, &s.Deployments[i])
		}
	}
	return found
}

// PrimaryClouddriver returns the Deployment that agents connect to.
func (s *Installation) PrimaryClouddriver() *appsv1.Deployment { return s.Clouddrivers[0] }
