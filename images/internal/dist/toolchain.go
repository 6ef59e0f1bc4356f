package dist

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/fairlead/fairlead/images/internal/archive"
	"github.com/fairlead/fairlead/images/internal/command"
	"github.com/fairlead/fairlead/internal/release"
)

const (
	module = "github.com/fairlead/fairlead"
	// buildTags must match the Makefile, so that a release reuses the packages that other targets have compiled.
	buildTags = "kustomize_disable_go_plugin_support"
	cliName   = "fairlead"
)

// Toolchain runs the compilers on a source tree.
type Toolchain struct {
	Dir string
	// Progress receives the messages of tools that are being installed.
	Progress io.Writer

	// env is added to the environment of the repository's programs.
	env []string
}

// goEnv pins the variables that affect the output of the Go compiler, so that the user's settings have no effect.
func goEnv(p Platform) []string {
	return []string{
		"GOOS=" + p.OS(), "GOARCH=" + p.Arch(), "GOAMD64=v1", "GOARM64=v8.0", "GOFIPS140=off", "GOEXPERIMENT=",
		"CGO_ENABLED=0", "GOFLAGS=-buildvcs=false -trimpath -gcflags=all=-dwarf=false", "GOWORK=off",
		"GOGC=400", // The compiler is faster with fewer garbage collections.
	}
}

// Programs compiles the CLI and, on Linux, the other programs in the images. It returns their bytes by name. scratch is
// a directory for temporary files.
func (t Toolchain) Programs(ctx context.Context, p Platform, build release.Build,
	scratch string) (map[string][]byte, error) {
	packages := []string{"./bridge/cmd/" + cliName}
	if p.HasImages() {
		packages = append(packages,
			"./bridge/cmd/fairlead-bridge", "./agent/cmd/fairlead-agent", "./plugin-descriptor/cmd/plugin-copy")
	}
	return t.compile(ctx, p, build, scratch, packages...)
}

func (t Toolchain) compile(ctx context.Context, p Platform, build release.Build, scratch string,
	packages ...string) (map[string][]byte, error) {
	out, err := os.MkdirTemp(scratch, "programs-")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(out) }()
	ldflags := "-ldflags=-s -w " + build.LinkerFlag()
	args := append([]string{"build", "-tags=" + buildTags, ldflags, "-o", out + "/"}, packages...)
	if _, err := command.Run(ctx, command.Options{Dir: t.Dir, Env: goEnv(p)}, "go", args...); err != nil {
		return nil, fmt.Errorf("compile for %s: %w", p, err)
	}
	programs := map[string][]byte{}
	for _, pkg := range packages {
		name := filepath.Base(pkg)
		if programs[name], err = os.ReadFile(filepath.Join(out, p.executable(name))); err != nil {
			return nil, err
		}
	}
	return programs, nil
}

// run runs one of the repository's Go programs on this machine, and returns its output.
func (t Toolchain) run(ctx context.Context, pkg string, args ...string) (string, error) {
	options := command.Options{Dir: t.Dir, Env: append(goEnv(Host), t.env...), Stderr: t.Progress}
	out, err := command.Run(ctx, options, "go", append([]string{"run", "-tags=" + buildTags, pkg}, args...)...)
	return strings.TrimSpace(out), err
}

// Path returns the path of a pinned tool or of the plugin jar, after installing or building it if necessary.
func (t Toolchain) Path(ctx context.Context, name string) (string, error) {
	path, err := t.run(ctx, "./testenv/cmd/prepare", "path", name)
	if err != nil {
		return "", fmt.Errorf("prepare %s: %w", name, err)
	}
	return path, nil
}

// PluginJar returns the plugin. It repacks Maven's jar, because the modes of its files depend on the umask.
func (t Toolchain) PluginJar(ctx context.Context, build release.Build, created time.Time) ([]byte, error) {
	t.env = []string{release.BuildVariable + "=" + string(build)}
	path, err := t.Path(ctx, "plugin")
	if err != nil {
		return nil, err
	}
	jar, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	files, err := archive.ReadZip(jar)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", path, err)
	}
	return archive.Zip(files, created)
}

func (t Toolchain) goVersion(ctx context.Context) (string, error) {
	out, err := command.Run(ctx, command.Options{Dir: t.Dir, Env: goEnv(Host)}, "go", "env", "GOVERSION")
	return strings.TrimSpace(out), err
}
