package build

import (
	"context"
	"fmt"
	"os"
)

// ControlPlaneVariable selects where the full control plane comes from. "source", the default, builds the Kubernetes
// release that the agent's libraries belong to. "prebuilt" uses released binaries if they are available.
const ControlPlaneVariable = "FAIRLEAD_CONTROL_PLANE"

// ControlPlane is a full control plane that is ready to start.
type ControlPlane struct {
	// Command starts the control plane. The caller appends the flags that testenv/kube documents.
	Command []string
	// Prebuilt reports whether the components are released binaries.
	Prebuilt bool
}

// ControlPlane finds or builds the control plane that ControlPlaneVariable selects.
func (c *Cache) ControlPlane(ctx context.Context) (ControlPlane, error) {
	if err := c.Scope.RequireFull("a Kubernetes control plane"); err != nil {
		return ControlPlane{}, err
	}
	components, err := c.prebuiltComponents(ctx)
	if err != nil {
		return ControlPlane{}, err
	}
	if components == "" {
		kube, err := c.Go(ctx, Kube())
		return ControlPlane{Command: []string{kube, "plane"}}, err
	}
	launcher, err := c.Go(ctx, kubeLauncher())
	return ControlPlane{Command: []string{launcher, components}, Prebuilt: true}, err
}

// prebuiltComponents returns the directory of the released components, or "" to build them from source.
func (c *Cache) prebuiltComponents(ctx context.Context) (string, error) {
	switch value := os.Getenv(ControlPlaneVariable); value {
	case "", "source":
		return "", nil
	case "prebuilt":
		return c.findPrebuilt(ctx, kubernetesServer())
	default:
		return "", fmt.Errorf("invalid %s %q: set it to source or prebuilt", ControlPlaneVariable, value)
	}
}

func kubeLauncher() Program {
	return Program{
		Name: "kube-launcher", Module: "testenv/kube", Package: "./launcher",
		Sources: []string{"launcher", "plane", "go.mod", "go.sum"},
	}
}

func kubernetesServer() prebuiltPackage {
	return prebuiltPackage{
		name: "kubernetes-server", version: "1.34.3", versionLimit: "1.39.0",
		programs: []string{"kube-apiserver", "kube-controller-manager", "kube-scheduler"},
	}
}
