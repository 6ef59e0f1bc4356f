package build

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// fakeDocker puts a docker script on PATH, because a real engine cannot be made to fail on demand. script holds the
// branches of a shell case statement on the subcommand. It returns the path of a file that logs each call.
func fakeDocker(t *testing.T, script string) (callLog string) {
	t.Helper()
	bin, callLog := t.TempDir(), filepath.Join(t.TempDir(), "asked")
	program := fmt.Sprintf("#!/bin/sh\nPATH=/bin:/usr/bin\necho \"$*\" >>'%s'\ncase $1 in\n%s\nesac\n", callLog, script)
	if err := os.WriteFile(filepath.Join(bin, "docker"), []byte(program), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", bin)
	return callLog
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

func TestImage_IsPulledAndUnpackedOnce(t *testing.T) {
	cache := newIsolatedCache(t)
	var messages []string
	cache.OnProgress = func(text string) { messages = append(messages, text) }
	home, pulled := fakeDistribution(t, "2026.1-14", "3.1.12"), filepath.Join(t.TempDir(), "pulled")
	callLog := fakeDocker(t, fmt.Sprintf(`
version) echo 28.0 ;;
image) test -e %[1]s || exit 1; echo sha256:0815 ;;
pull) echo "2026.1.2: Pulling from clouddriver"; echo "a: Pulling fs layer"; echo "a: Pull complete"; touch %[1]s ;;
create) echo box ;;
cp) test "$2" = box:/opt/clouddriver && cp -r %[2]s "$3" ;;`, pulled, home))
	t.Setenv(imageVariable, "mirror.example:5000/clouddriver:2026.1.2")
	for _, release := range []string{"2026.1.2", "2026.1", ""} {
		found, err := cache.Clouddriver(t.Context(), release)
		if err != nil {
			t.Fatal(err)
		}
		if found.Release != "2026.1-14" || found.Generation != Jakarta || !isClassPathComplete(found.ClassPath) {
			t.Errorf("%q: %+v", release, found)
		}
	}
	commands := readFile(t, callLog)
	for _, command := range []string{"pull mirror.example:5000/", "create ", "cp ", "rm --force box"} {
		if got := strings.Count(commands, command); got != 1 {
			t.Errorf("docker %s: %d times:\n%s", command, got, commands)
		}
	}
	if !strings.Contains(strings.Join(messages, "\n"), "pulling the image mirror.example:5000/clouddriver:2026.1.2") {
		t.Errorf("the pull was not reported: %q", messages)
	}
}

func TestImage_ReportsUnusableImage(t *testing.T) {
	const imagePresent = "version) echo 28.0 ;;\nimage) echo sha256:4711 ;;\ncreate) echo box ;;\n"
	for _, test := range []struct{ name, script, want string }{
		{
			"no engine", `version) echo "Cannot connect to the Docker daemon." >&2; exit 1 ;;`,
			"cannot connect to Docker: start it, or set " + homeVariable,
		},
		{
			"no image", "version) echo 28.0 ;;\nimage) exit 1 ;;\npull) echo 'manifest unknown' >&2; exit 1 ;;",
			"the pull failed: manifest unknown",
		},
		{
			"no Clouddriver", imagePresent +
				`cp) echo "Could not find the file /opt/clouddriver in container box" >&2; exit 1 ;;`,
			"use an image with the official layout",
		},
		{"other files", imagePresent + `cp) mkdir "$3" ;;`, "lib/clouddriver-web*.jar not found"},
		{
			"full disk", imagePresent + `cp) echo "write /lib/a.jar: no space left on device" >&2; exit 1 ;;`,
			"free some space, or set FAIRLEAD_CACHE to another directory",
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			cache := newIsolatedCache(t)
			callLog := fakeDocker(t, test.script)
			t.Setenv(imageVariable, "clouddriver:mine")
			_, err := cache.Clouddriver(t.Context(), "")
			var missing *MissingError
			if err == nil || errors.As(err, &missing) {
				t.Fatalf("error %v", err)
			}
			for _, part := range []string{imageVariable + "=clouddriver:mine: ", test.want} {
				if !strings.Contains(err.Error(), part) {
					t.Errorf("%q is not in: %v", part, err)
				}
			}
			commands := readFile(t, callLog)
			if strings.Contains(commands, "create") != strings.Contains(commands, "rm --force box") {
				t.Errorf("a container was not removed:\n%s", commands)
			}
			if left, _ := filepath.Glob(filepath.Join(cache.Dir, "clouddriver-image", "*")); len(left) != 0 {
				t.Errorf("the cache has %v", left)
			}
		})
	}
}

func TestImage_OfficialImageIsOptional(t *testing.T) {
	cache := newIsolatedCache(t)
	callLog := fakeDocker(t, "version) echo 28.0 ;;\nimage) exit 1 ;;\npull) echo 'no route to host' >&2; exit 1 ;;")
	_, err := cache.Clouddriver(t.Context(), "1.36")
	var missing *MissingError
	if !errors.As(err, &missing) || !strings.Contains(err.Error(), "FAIRLEAD_INSTALL=no") {
		t.Errorf("with FAIRLEAD_INSTALL=no: %v", err)
	}
	if commands := readFile(t, callLog); strings.Contains(commands, "pull") {
		t.Errorf("FAIRLEAD_INSTALL=no did not prevent the pull:\n%s", commands)
	}
	t.Setenv("FAIRLEAD_INSTALL", "")
	_, err = cache.Clouddriver(t.Context(), "1.36")
	const want = "clouddriver:5.90.2: the pull failed: no route to host"
	if !errors.As(err, &missing) || !strings.Contains(err.Error(), want) {
		t.Errorf("error %v", err)
	}
	for release, want := range map[string]string{
		"":          "ghcr.io/spinnaker/clouddriver:2026.4-latest",
		"2026.2":    "ghcr.io/spinnaker/clouddriver:2026.2-latest",
		"2026.2.3":  "ghcr.io/spinnaker/clouddriver:2026.2.3",
		"2026.2-11": "ghcr.io/spinnaker/clouddriver:2026.2-11",
		"main":      "ghcr.io/spinnaker/clouddriver:main-latest",
		"main-204":  "ghcr.io/spinnaker/clouddriver:main-204",
		"1.38.0":    "us-docker.pkg.dev/spinnaker-community/docker/clouddriver:5.95.0",
		"5.90.1":    "us-docker.pkg.dev/spinnaker-community/docker/clouddriver:5.90.1",
	} {
		if got := officialImage(release); got != want {
			t.Errorf("%q: %s, want %s", release, got, want)
		}
	}
}

// This test builds an image with the official layout. Use integration/install/with-docker to start an engine for it.
func TestImage_UnpacksWithRealDocker(t *testing.T) {
	requireFullScope(t, "Docker images")
	docker, err := exec.LookPath("docker")
	if err == nil {
		_, err = Run(t.Context(), "/", nil, docker, "version", "--format", "{{.Server.Version}}")
	}
	if err != nil {
		t.Skipf("needs docker: %v", err)
	}
	const image = "fairlead-testenv/clouddriver:local"
	buildDir := t.TempDir()
	if err := os.CopyFS(filepath.Join(buildDir, "clouddriver"),
		os.DirFS(fakeDistribution(t, "5.90.2", "2.7.18"))); err != nil {
		t.Fatal(err)
	}
	dockerfile := "FROM scratch\nCOPY clouddriver /opt/clouddriver\nCMD [\"/opt/clouddriver/bin/clouddriver\"]\n"
	if err := os.WriteFile(filepath.Join(buildDir, "Dockerfile"), []byte(dockerfile), 0o600); err != nil {
		t.Fatal(err)
	}
	noBuildKit := []string{"DOCKER_BUILDKIT=0"} // BuildKit is a separate program
	if _, err := Run(t.Context(), "/", noBuildKit, docker, "build", "--quiet", "--tag", image, buildDir); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if _, err := Run(context.Background(), "/", nil, docker, "image", "rm", image); err != nil {
			t.Error(err)
		}
	})
	path := os.Getenv("PATH")
	cache := newIsolatedCache(t)
	t.Setenv("PATH", path)
	t.Setenv(imageVariable, image)
	found, err := cache.Clouddriver(t.Context(), "1.36")
	if err != nil {
		t.Fatal(err)
	}
	if found.Release != "1.36" || found.Generation != Javax || !isClassPathComplete(found.ClassPath) {
		t.Errorf("%+v", found)
	}
	left, err := Run(t.Context(), "/", nil, docker, "ps", "--all", "--quiet", "--filter", "ancestor="+image)
	if err != nil || left != "" {
		t.Errorf("a container was not removed: %q, %v", left, err)
	}
}
