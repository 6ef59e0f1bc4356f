package prepare

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/fairlead/fairlead/testenv/internal/build"
)

// Cluster kinds.
const (
	// Full is a local control plane with etcd, API server, controllers and scheduler. kwok simulates its nodes.
	Full = "full"
	// Node is a control plane with one real node.
	Node = "node"
	// Docker is k3s in a container.
	Docker = "docker"
	// Embedded is an in-memory API server with controllers.
	Embedded = "embedded"
	// Existing is a running cluster whose admin kubeconfig is in KUBECONFIG.
	Existing = "kubeconfig"
)

// K3sImage returns the image for Docker clusters. FAIRLEAD_CLUSTER_IMAGE overrides it with an image that accepts the
// same arguments.
func K3sImage() string {
	if image := os.Getenv("FAIRLEAD_CLUSTER_IMAGE"); image != "" {
		return image
	}
	return "rancher/k3s:v1.34.2-k3s1"
}

// pullTimeout limits the image pull.
const pullTimeout = 3 * time.Minute

// Kinds returns the cluster kinds that a user can choose from.
func Kinds() []string { return []string{Embedded, Full, Node, Docker, Existing} }

// PullImage pulls the k3s image unless it is already present. It returns an error if Docker is unavailable.
func PullImage(ctx context.Context, onProgress func(text string)) error {
	if err := checkDocker(ctx); err != nil {
		return err
	}
	if hasImage(ctx) {
		return nil
	}
	onProgress("pulling " + K3sImage())
	ctx, cancel := context.WithTimeout(ctx, pullTimeout)
	defer cancel()
	out, err := exec.CommandContext(ctx, "docker", "pull", "--quiet", K3sImage()).CombinedOutput()
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return fmt.Errorf("docker pull %s: timed out after %s", K3sImage(), pullTimeout)
	}
	if err != nil {
		return fmt.Errorf("docker pull %s: %s", K3sImage(), build.Tail(string(out), 1))
	}
	return nil
}

func checkDocker(ctx context.Context) error {
	if _, err := exec.LookPath("docker"); err != nil {
		return errors.New("docker is not installed")
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	if out, err := exec.CommandContext(ctx, "docker", "version", "--format",
		"{{.Server.Version}}").CombinedOutput(); err != nil {
		return fmt.Errorf("cannot connect to Docker: %s", build.Tail(strings.TrimSpace(string(out)), 1))
	}
	return nil
}

func hasImage(ctx context.Context) bool {
	return exec.CommandContext(ctx, "docker", "image", "inspect", K3sImage()).Run() == nil
}
