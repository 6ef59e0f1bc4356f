package build

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// Program is a Go program that is built into the cache.
type Program struct {
	// Name is the program's name in the cache.
	Name string
	// Module is the module's directory, relative to the repository. Package is the package to build, as specified from
	// within that module.
	Module, Package string
	// Sources are the program's source files and directories, relative to the module.
	Sources []string
	// Flags are linker flags.
	Flags string
}

// kubernetesVersion is the version of the control plane, kubectl and the agent's libraries. They share one version so
// that common packages are compiled once. TestKubernetesVersion_MatchesModules enforces this.
const kubernetesVersion = "1.38.0"

// Kube returns the control plane program.
func Kube() Program {
	return Program{
		Name: "kube", Module: "testenv/kube", Package: ".", Sources: []string{"."},
		Flags: versionFlags(kubernetesVersion),
	}
}

// Kwok returns the node simulator, which marks scheduled pods as ready.
func Kwok() Program {
	return Program{
		Name:    "kwok",
		Module:  "testenv/kube",
		Package: "sigs.k8s.io/kwok/cmd/kwok",
		Sources: []string{"go.mod", "go.sum"},
	}
}

// Embedded returns the embedded cluster, an in-memory API server with controllers.
func Embedded() Program {
	return Program{
		Name:    "embedded-cluster",
		Package: "./testenv/cmd/embedded-cluster",
		Sources: []string{"testenv/cmd/embedded-cluster", "testenv/embedded", "testenv/fakekube", "testenv/controllers",
			"go.mod", "go.sum"},
	}
}

// Testenv returns the CLI that starts and stops test environments.
func Testenv() Program {
	return Program{
		Name:    "testenv",
		Package: "./testenv/cmd/testenv",
		Sources: []string{"testenv", "internal/release", "proto/gen", "plugin-descriptor/deck",
			"internal/testing/must", "go.mod", "go.sum"},
	}
}

// Demo returns the program that demonstrates the end-to-end scenario.
func Demo() Program {
	return Program{
		Name:    "demo",
		Package: "./integration/demo",
		Sources: []string{"integration/demo", "integration/internal/orca", "internal/testing/scenario", "testenv",
			"internal/release", "proto/gen", "internal/shell", "internal/testing/must", "plugin-descriptor/deck",
			"go.mod", "go.sum"},
	}
}

// Vault returns a minimal build of the real Vault server.
func Vault() Program {
	return Program{
		Name: "vault", Module: "testenv/vault", Package: ".", Sources: []string{"."},
	}
}

// Dex returns a minimal build of the real Dex identity provider.
func Dex() Program {
	return Program{Name: "dex", Module: "testenv/dex", Package: ".", Sources: []string{"."}}
}

// Kubectl returns the kubectl that accounts of the built-in provider run.
func Kubectl() Program {
	return Program{
		Name: "kubectl", Package: "./testenv/kubectl", Sources: []string{"testenv/kubectl", "go.mod", "go.sum"},
		Flags: versionFlags(kubernetesVersion),
	}
}

// FastKubectl returns a kubectl that starts in half the time, for tests that run it thousands of times.
func FastKubectl() Program {
	p := Kubectl()
	p.Name = "kubectl-brisk"
	p.Flags += " -X github.com/fairlead/fairlead/testenv/kubectl/brisk.wanted=yes"
	return p
}

// Bridge returns the bridge program.
func Bridge() Program {
	return productProgram("fairlead-bridge", "bridge", "bridge/cmd/fairlead-bridge")
}

// Agent returns the agent program.
func Agent() Program { return productProgram("fairlead-agent", "agent", "agent/cmd/fairlead-agent") }

// AgentFleet returns the program that runs many agents with fake clusters.
func AgentFleet() Program { return productProgram("agent-fleet", "agent", "agent/cmd/agent-fleet") }

// Faultnet returns the proxy that injects network faults between agents and bridges.
func Faultnet() Program {
	return Program{
		Name:    "faultnet",
		Package: "./testenv/cmd/faultnet",
		Sources: []string{"testenv/faultnet", "testenv/cmd/faultnet", "go.mod", "go.sum"},
	}
}

// CLI returns the fairlead CLI.
func CLI() Program { return productProgram("fairlead", "bridge", "bridge/cmd/fairlead") }

func productProgram(name, folder, pkg string) Program {
	sources := []string{folder, "internal", "proto", "go.mod", "go.sum"}
	if folder == "bridge" {
		// The bridge and the CLI embed files from these directories.
		sources = append(sources, "agent/deploy", "halyard", "operator", "plugin-descriptor/deck")
	}
	return Program{Name: name, Package: "./" + pkg, Sources: sources, Flags: productLinkerFlag()}
}

// versionFlags returns linker flags that set the version that `kubectl version` prints and parses. Without them, the
// server reports an empty version.
func versionFlags(version string) string {
	parts := strings.SplitN(version, ".", 3)
	const pkg = "k8s.io/component-base/version."
	return "-X " + pkg + "gitVersion=v" + version + " -X " + pkg + "gitMajor=" + parts[0] + " -X " + pkg + "gitMinor=" +
		parts[1]
}

// KwokStages returns the path of a file with stages from kwok's module. With these stages, nodes become and stay ready,
// and pods become ready, complete and are deleted immediately.
func (c *Cache) KwokStages(ctx context.Context) (string, error) {
	module := filepath.Join(c.Root, "testenv/kube")
	key, err := Digest([]string{filepath.Join(module, "go.mod")}, "stages")
	if err != nil {
		return "", err
	}
	return c.Once(ctx, "kwok-stages", key, func(path string) error {
		// "go list" prints no directory if the module has not been downloaded yet.
		output, err := Run(ctx, module, []string{"GOWORK=off"}, "go", "mod", "download", "-json", "sigs.k8s.io/kwok")
		if err != nil {
			return err
		}
		var fetched struct{ Dir string }
		if err := json.Unmarshal([]byte(output), &fetched); err != nil {
			return fmt.Errorf("go mod download: %w", err)
		}
		var stages []byte
		for _, name := range []string{
			"node/fast/node-initialize.yaml", "node/heartbeat-with-lease/node-heartbeat-with-lease.yaml",
			"pod/fast/pod-ready.yaml", "pod/fast/pod-complete.yaml", "pod/fast/pod-delete.yaml",
		} {
			stage, err := os.ReadFile(filepath.Join(fetched.Dir, "kustomize", "stage", name))
			if err != nil {
				return err
			}
			stages = fmt.Appendf(stages, "---\n%s\n", stage)
		}
		return os.WriteFile(path, stages, 0o644)
	})
}
