package testenv

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/fairlead/fairlead/testenv/internal/process"
)

// CheckDocker returns an error if Docker is unavailable.
func CheckDocker(ctx context.Context) error {
	if out, err := exec.CommandContext(ctx, "docker", "info").CombinedOutput(); err != nil {
		return fmt.Errorf("docker info: %w: %s", err, strings.TrimSpace(string(out)))
	}
	return nil
}

// containerize returns a spec that runs a static program in a scratch container. The container uses the host network
// and mounts the process's directory, so it is reachable like the plain process. The Docker client forwards signals.
func containerize(ctx context.Context, spec process.Spec) (process.Spec, error) {
	docker, err := exec.LookPath("docker")
	if err != nil {
		return spec, err
	}
	image, err := buildImage(ctx, docker, spec)
	if err != nil {
		return spec, err
	}
	arguments := []string{docker, "run", "--rm", "--network", "host",
		"--user", fmt.Sprintf("%d:%d", os.Getuid(), os.Getgid()), "--volume", spec.Dir + ":" + spec.Dir,
		// The mark identifies the process as part of the environment even if the Docker client is killed.
		"--env", process.MarkVariable}
	spec.Env = append(spec.Env, dockerEnvironment()...)
	spec.Args = append(append(arguments, image), spec.Args[1:]...)
	return spec, nil
}

// buildImage builds an image that contains only the program of spec.
func buildImage(ctx context.Context, docker string, spec process.Spec) (image string, err error) {
	dir, err := os.MkdirTemp("", "fairlead-image-")
	if err != nil {
		return "", err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	program, err := os.ReadFile(spec.Args[0])
	if err != nil {
		return "", err
	}
	if err := os.WriteFile(filepath.Join(dir, "program"), program, 0o755); err != nil {
		return "", err
	}
	if err := os.WriteFile(filepath.Join(dir, "Dockerfile"),
		[]byte("FROM scratch\nCOPY program /program\nENTRYPOINT [\"/program\"]\n"), 0o600); err != nil {
		return "", err
	}
	image = "fairlead-testenv/" + spec.Name + ":local"
	build := exec.CommandContext(ctx, docker, "build", "--quiet", "--tag", image, dir)
	// BuildKit would require an additional program.
	build.Env = append(os.Environ(), "DOCKER_BUILDKIT=0")
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("docker build %s: %w: %s", image, err, out)
	}
	return image, nil
}
