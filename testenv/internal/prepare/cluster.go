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
	Given = "kubeconfig"
)

// Image is k3s, a whole Kubernetes in one image; FAIRLEAD_CLUSTER_IMAGE names another one that is started like it.
func Image() string {
	if image := os.Getenv("FAIRLEAD_CLUSTER_IMAGE"); image != "" {
		return image
	}
	return "rancher/k3s:v1.34.2-k3s1"
}

// pullTime is how long an image may take to arrive before the embedded cluster is the faster one.
const pullTime = 3 * time.Minute

// Kinds are the words that a person may choose a cluster by.
func Kinds() []string { return []string{Fastest, Embedded, Full, Docker, Given} }

// Fetch makes the image of a cluster in Docker arrive, if there is a Docker that can get it.
func Fetch(ctx context.Context, tell func(text string)) error {
	if err := dockerAnswers(ctx); err != nil {
		return err
	}
	if hasImage(ctx) {
		return nil
	}
	tell("pulling " + Image())
	ctx, cancel := context.WithTimeout(ctx, pullTime)
	defer cancel()
	out, err := exec.CommandContext(ctx, "docker", "pull", "--quiet", Image()).CombinedOutput()
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return fmt.Errorf("docker pull %s: timed out after %s", Image(), pullTime)
	}
	if err != nil {
		return fmt.Errorf("docker pull %s: %s", Image(), build.Tail(string(out), 1))
	}
	return nil
}

func dockerAnswers(ctx context.Context) error {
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
	return exec.CommandContext(ctx, "docker", "image", "inspect", Image()).Run() == nil
}

// Choose turns Fastest into the fastest cluster at hand: a control plane that is built, k3s if its image is there, else
// the embedded one. Other words stay as they are.
func Choose(ctx context.Context, cache *build.Cache, wanted string) (string, error) {
	switch wanted {
	case Embedded, Full, Given:
		return wanted, nil
	case Docker:
		return wanted, dockerAnswers(ctx)
	case Fastest, "":
	default:
		return "", fmt.Errorf("no cluster %q: choose %s", wanted, strings.Join(Kinds(), ", "))
	}
	if there, err := cache.Has(ctx, build.Kube(), build.Kwok()); err != nil || there {
		return Full, err
	}
	if dockerAnswers(ctx) == nil && hasImage(ctx) {
		return Docker, nil
	}
	return Embedded, nil
}
