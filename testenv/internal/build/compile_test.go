package build

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/unreachable"
)

// newTinyRepository creates a repository with two programs.
func newTinyRepository(t *testing.T) (*Cache, []Program) {
	t.Helper()
	root := t.TempDir()
	for path, content := range map[string]string{
		"go.mod":          "module example.com/tiny\n\ngo 1.26.0\n",
		"shared/s.go":     "package shared\n\nvar Word = \"shared\" // never compiled before: " + root + "\n",
		"cmd/one/main.go": "package main\n\nimport \"example.com/tiny/shared\"\n\nvar version = \"none\"\n\nfunc main() { print(shared.Word, version) }\n",
		"cmd/two/main.go": "package main\n\nimport \"example.com/tiny/shared\"\n\nfunc main() { print(shared.Word) }\n",
	} {
		path = filepath.Join(root, path)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return &Cache{Root: root, Dir: t.TempDir()}, []Program{
		{Name: "first", Package: "./cmd/one", Sources: []string{"cmd/one", "shared", "go.mod"},
			Flags: "-X main.version=7"},
		{Name: "second", Package: "./cmd/two", Sources: []string{"cmd/two", "shared", "go.mod"}},
	}
}

func TestPrograms_BuildsModuleOnce(t *testing.T) {
	cache, programs := newTinyRepository(t)
	// A plain go test has not compiled the runtime with these flags, so its packages would be counted too.
	if _, err := Run(t.Context(), cache.Root, Flags(), "go", "build", "runtime"); err != nil {
		t.Fatal(err)
	}
	var messages []string
	cache.OnProgress = func(text string) { messages = append(messages, text) }
	paths, err := cache.Programs(t.Context(), programs...)
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range []string{"shared7", "shared"} {
		output, err := exec.CommandContext(t.Context(), paths[i]).CombinedOutput()
		if err != nil || string(output) != want {
			t.Errorf("program %d says %q, want %q: %v", i, output, want, err)
		}
	}
	if text := strings.Join(messages, "\n"); strings.Count(text, "downloading Go modules") != 1 ||
		!strings.Contains(text, "compiling first, second: 1 of 1 packages") {
		t.Errorf("told:\n%s", text)
	}
	messages = nil
	if cached, err := cache.Programs(t.Context(), programs...); err != nil || cached[0] != paths[0] ||
		len(messages) > 0 {
		t.Errorf("again: %v, %v, told %q", cached, err, messages)
	}
}

// kubectl is built twice, with different flags for tests.
func TestPrograms_BuildsOnePackageWithDifferentFlags(t *testing.T) {
	cache, programs := newTinyRepository(t)
	other := programs[0]
	other.Name, other.Flags = "other", "-X main.version=8"
	paths, err := cache.Programs(t.Context(), append(programs, other)...)
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range []string{"shared7", "shared", "shared8"} {
		output, err := exec.CommandContext(t.Context(), paths[i]).CombinedOutput()
		if err != nil || string(output) != want {
			t.Errorf("program %d says %q, want %q: %v", i, output, want, err)
		}
	}
}

func TestPrograms_ReportsCompilerOutput(t *testing.T) {
	cache, programs := newTinyRepository(t)
	if err := os.WriteFile(filepath.Join(cache.Root, "shared", "s.go"), []byte("package shared\n\nvar Word = 1 +\n"),
		0o644); err != nil {
		t.Fatal(err)
	}
	if _, err := cache.Programs(t.Context(), programs...); err == nil || !strings.Contains(err.Error(), "s.go:") {
		t.Errorf("error %v", err)
	}
	if left, _ := filepath.Glob(filepath.Join(cache.Dir, "build-*")); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
}

func TestFormatRemainingTime_UsesBuildRate(t *testing.T) {
	for _, c := range []struct {
		built, total int
		since        time.Duration
		want         string
	}{
		{0, 1200, 0, ", about 5 min left"},
		{0, 60, 0, ""},
		{600, 1200, 4 * time.Minute, ", about 4 min left"},
		{1190, 1200, 4 * time.Minute, ""},
	} {
		if got := formatRemainingTime(c.built, c.total, c.since); got != c.want {
			t.Errorf("%d of %d after %s: %q, want %q", c.built, c.total, c.since, got, c.want)
		}
	}
}

func TestRunWithIdleTimeout_TerminatesIdleCommand(t *testing.T) {
	const idleTimeout, interval = 2 * time.Second, 500 * time.Millisecond
	dir, began := t.TempDir(), time.Now()
	_, err := runWithIdleTimeout(t.Context(), idleTimeout, dir, nil, "/bin/sh", "-c",
		"for i in 1 2 3 4 5; do echo $i >&2; printf x >>lines; sleep 0.5; done; sleep 600")
	took := time.Since(began)
	// A stall can end the command early, so the minimum depends on how many lines it printed. Each line restarts the
	// timeout, except that the last line may arrive together with it.
	lines, _ := os.ReadFile(filepath.Join(dir, "lines"))
	if !errors.Is(err, errIdleTimeout) || took < idleTimeout+time.Duration(len(lines)-2)*interval {
		t.Errorf("after %s and %d lines: %v", took, len(lines), err)
	}
	if _, err := runWithIdleTimeout(t.Context(), time.Minute, "/", nil, "/bin/sh", "-c", "exit 3"); err == nil ||
		errors.Is(err, errIdleTimeout) {
		t.Errorf("a command that fails by itself: %v", err)
	}
}

func TestPrograms_ExplainsEnvironmentErrors(t *testing.T) {
	cache, programs := newTinyRepository(t)
	module := filepath.Join(cache.Root, "go.mod")
	if err := os.WriteFile(module,
		[]byte("module example.com/tiny\n\ngo 1.26.0\n\nrequire example.com/absent v1.0.0\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	const sum = " h1:47DEQpj8HBSa+/TImW+5JCeuQeRkm5NMpJWZG3hSuFU=\n"
	sums := []byte("example.com/absent v1.0.0" + sum + "example.com/absent v1.0.0/go.mod" + sum)
	if err := os.WriteFile(filepath.Join(cache.Root, "go.sum"), sums, 0o644); err != nil {
		t.Fatal(err)
	}
	source := []byte("package shared\n\nimport _ \"example.com/absent\"\n\nvar Word = \"\"\n")
	if err := os.WriteFile(filepath.Join(cache.Root, "shared", "s.go"), source, 0o644); err != nil {
		t.Fatal(err)
	}
	// A closed local port simulates an unavailable network.
	t.Setenv("GOPROXY", "http://"+unreachable.Address(t))
	t.Setenv("GONOSUMDB", "*")
	t.Setenv("GOMODCACHE", t.TempDir())
	if _, err := cache.Programs(t.Context(), programs...); err == nil ||
		!strings.Contains(err.Error(), "check the network") {
		t.Errorf("without a network: %v", err)
	}
	full := explainBuildError(errors.New("go build: exit status 1\nwrite /x: no space left on device"))
	if !strings.Contains(full.Error(), "GOCACHE") {
		t.Errorf("a full disk: %v", full)
	}
}
