package install

import (
	"io"
	"log"
	"maps"
	"net/http/httptest"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/crane"
	"github.com/google/go-containerregistry/pkg/registry"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"

	"github.com/fairlead/fairlead/internal/release"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// TestQuickstart_FromRelease starts with a clone and an empty registry. The clone's sources are deleted after the push,
// so the CLI comes from dist/, and every other program from the image that the applied manifests refer to.
func TestQuickstart_FromRelease(t *testing.T) {
	server := httptest.NewServer(registry.New(registry.Logger(log.New(io.Discard, "", 0)),
		registry.WithBlobHandler(registry.NewDiskBlobHandler(t.TempDir()))))
	t.Cleanup(server.Close)
	q := newQuickstart(t, snapshotRepository(t), "spinnaker", server.Listener.Addr().String()+"/platform/fairlead")
	q.env = append(q.env, "PLATFORMS=linux/"+runtime.GOARCH, "DOCKER_CONFIG="+t.TempDir())
	q.runStep(1)
	commit := strings.TrimSpace(q.shell("git rev-parse --short=12 HEAD"))
	q.shell(`(cd dist && sha256sum --quiet --check checksums.txt)
mkdir ../unpacked && tar -xzf dist/fairlead_*_linux_*.tar.gz -C ../unpacked
cmp ../unpacked/fairlead bin/fairlead
git ls-files -z | xargs -0 rm`)
	if got := q.shell("bin/fairlead version --client"); !strings.Contains(got, string(release.UnknownBuild)) ||
		!strings.Contains(got, commit) {
		t.Errorf("got %q, want a development build of commit %s", got, commit)
	}
	q.installAndDeploy(func(pod *Pod) { pullImages(t, pod, server.Listener.Addr().String()) })
}

// TestQuickstart_FromGoInstall uses programs that "go install" fetched from a Git URL. The plugin is not a Go program,
// so it comes from the test environment.
func TestQuickstart_FromGoInstall(t *testing.T) {
	const module = "github.com/fairlead/fairlead"
	origin, dir := snapshotRepository(t), filepath.Join(t.TempDir(), "work")
	must.NoError(t, os.Mkdir(dir, 0o755))
	q := newQuickstart(t, dir, "delivery", testRegistry)
	// A temporary module cache keeps the snapshot out of the user's cache, which serves the dependencies.
	q.env = append(q.env, "GOBIN="+filepath.Join(dir, "bin"), "GOPRIVATE="+module, "GIT_ALLOW_PROTOCOL=file",
		"GIT_CONFIG_COUNT=1", "GIT_CONFIG_KEY_0=url.file://"+origin+".insteadOf", "GIT_CONFIG_VALUE_0=https://"+module)
	q.shell(`export GOPROXY="file://$(go env GOMODCACHE)/cache/download,$(go env GOPROXY)" GOMODCACHE="$PWD/../modules"
go install -modcacherw ` + module + `/{bridge/cmd/fairlead{,-bridge},agent/cmd/fairlead-agent}@latest`)
	commit := strings.TrimSpace(q.shell("git -C " + origin + " rev-parse --short=12 HEAD"))
	if got := q.shell("bin/fairlead version --client"); !strings.Contains(got, commit) {
		t.Errorf("got %q, want a development build of commit %s", got, commit)
	}
	q.installAndDeploy(func(pod *Pod) {
		pod.Programs = maps.Clone(pod.Programs)
		for _, name := range []string{testenv.BridgeProgram, testenv.AgentProgram} {
			pod.Programs[name] = []string{filepath.Join(dir, "bin", name)}
		}
	})
}

// snapshotRepository returns a new Git repository with one commit that contains the files of the working tree.
func snapshotRepository(t *testing.T) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "fairlead")
	must.NoError(t, os.Mkdir(dir, 0o755))
	cmd := exec.CommandContext(t.Context(), "bash", "-euo", "pipefail", "-c", `
git ls-files -z --cached --others --exclude-standard | tar -c --null --ignore-failed-read -T - | tar -x -C "$0"
cd "$0"
export GIT_CONFIG_GLOBAL=/dev/null
git init -q -b main
git add -A
git -c user.name=Test -c user.email=test@example.com commit -qm Snapshot`, dir)
	cmd.Dir = "../.."
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return dir
}

// pullImages replaces the programs of a pod with the entrypoints of its images, which must be in the registry at host.
func pullImages(t *testing.T, pod *Pod, host string) {
	t.Helper()
	pod.Programs = map[string][]string{}
	for _, container := range slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers) {
		if container.Name == "clouddriver" {
			continue
		}
		if !strings.HasPrefix(container.Image, host+"/") {
			t.Fatalf("container %s uses image %s, which is not in registry %s", container.Name, container.Image, host)
		}
		image, err := crane.Pull(container.Image, crane.WithContext(t.Context()),
			crane.WithPlatform(&v1.Platform{OS: "linux", Architecture: runtime.GOARCH}))
		must.NoError(t, err)
		root, files := t.TempDir(), mutate.Extract(image)
		extract := exec.CommandContext(t.Context(), "tar", "-x", "-C", root)
		extract.Stdin = files
		must.NoError(t, extract.Run())
		must.NoError(t, files.Close())
		config, err := image.ConfigFile()
		must.NoError(t, err)
		name, _, _ := strings.Cut(path.Base(container.Image), ":")
		pod.Programs[name] = []string{filepath.Join(root, config.Config.Entrypoint[0])}
		if name == release.PluginImage {
			pod.Programs[name] = append(pod.Programs[name], "-from", filepath.Join(root, "plugin"),
				"-to", pod.Path("/opt/plugin/target"))
		}
	}
}
