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

// The clusters that an environment may have.
const (
	// Fastest is whatever of the others is at hand without building or asking for anything.
	Fastest = "fastest"
	// Full is a control plane of our own: etcd, API server, controllers, scheduler; nodes are played by kwok.
	Full = "full"
	// Docker is k3s in a container.
	Docker = "docker"
	// Embedded is an API server and controllers in memory.
	Embedded = "embedded"
	// Given is a running cluster of which KUBECONFIG has an administrator's file.
	Existing = "kubeconfig"
)

// Image is k3s, a whole Kubernetes in one image; FAIRLEAD_CLUSTER_IMAGE names another one that is started like it.
func K3sImage() string {
	if image := os.Getenv("FAIRLEAD_CLUSTER_IMAGE"); image != "" {
		return image
	}
	return "rancher/k3s:v1.34.2-k3s1"
}

// pullTime is how long an image may take to arrive before the embedded cluster is the faster one.
const pullTimeout = 3 * time.Minute

// Kinds are the words that a person may choose a cluster by.
func Kinds() []string { return []string{Fastest, Embedded, Full, Docker, Existing} }

// Fetch makes the image of a cluster in Docker arrive, if there is a Docker that can get it.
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

// Choose turns Fastest into the fastest cluster at hand: a control plane that is built, k3s if its image is there, else
// the embedded one. Other words stay as they are.
func ChooseCluster(ctx context.Context, cache *build.Cache, kind string) (string, error) {
	switch kind {
	case Embedded, Full, Existing:
		return kind, nil
	case Docker:
		return kind, checkDocker(ctx)
	case Fastest, "":
	default:
		return "", fmt.Errorf("no cluster %q: choose %s", kind, strings.Join(Kinds(), ", "))
	}
	if built, err := cache.Has(ctx, build.Kube(), build.Kwok()); err != nil || built {
		return Full, err
	}
	if checkDocker(ctx) == nil && hasImage(ctx) {
		return Docker, nil
	}
	return Embedded, nil
}
