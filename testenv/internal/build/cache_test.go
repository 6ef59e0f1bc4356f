package build

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

func TestOnce_CreatesOnceForConcurrentCallers(t *testing.T) {
	cache := &Cache{Dir: t.TempDir()}
	var calls atomic.Int32
	var all sync.WaitGroup
	for range 5 {
		all.Go(func() {
			path, err := cache.Once(t.Context(), "thing", "key", func(path string) error {
				calls.Add(1)
				time.Sleep(50 * time.Millisecond)
				return os.WriteFile(path, []byte("made"), 0o644)
			})
			if content, _ := os.ReadFile(path); err != nil || string(content) != "made" {
				t.Errorf("%q: %v", content, err)
			}
		})
	}
	all.Wait()
	if calls.Load() != 1 {
		t.Errorf("made %d times", calls.Load())
	}
}

func TestOnce_RetriesAfterFailure(t *testing.T) {
	cache := &Cache{Dir: t.TempDir()}
	broken := errors.New("broken")
	_, err := cache.Once(t.Context(), "thing", "key", func(path string) error {
		return errors.Join(os.WriteFile(path, []byte("half"), 0o644), broken)
	})
	if !errors.Is(err, broken) {
		t.Fatal(err)
	}
	path, err := cache.Once(t.Context(), "thing", "key", func(path string) error {
		return os.WriteFile(path, []byte("whole"), 0o644)
	})
	if content, _ := os.ReadFile(path); err != nil || string(content) != "whole" {
		t.Errorf("%q: %v", content, err)
	}
}

func TestOnce_PrunesUnusedVersions(t *testing.T) {
	cache := &Cache{Dir: t.TempDir()}
	create := func(path string) error { return os.WriteFile(path, nil, 0o644) }
	var paths []string
	for _, key := range []string{"old", "used"} {
		path, err := cache.Once(t.Context(), "thing", key, create)
		if err != nil {
			t.Fatal(err)
		}
		paths = append(paths, path)
	}
	expired := time.Now().Add(-2 * unusedRetention)
	for _, path := range paths {
		if err := os.Chtimes(path, expired, expired); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := cache.Once(t.Context(), "thing", "used", create); err != nil {
		t.Fatal(err)
	}
	if _, err := cache.Once(t.Context(), "thing", "new", create); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]bool{paths[0]: false, paths[1]: true} {
		if _, err := os.Stat(path); (err == nil) != want {
			t.Errorf("%s is there: %v, want %v", path, err == nil, want)
		}
	}
}

func TestLock_StopsWaitingWhenContextEnds(t *testing.T) {
	cache := &Cache{Dir: t.TempDir()}
	unlock, err := cache.lock(t.Context(), "thing")
	if err != nil {
		t.Fatal(err)
	}
	defer unlock()
	var messages []string
	cache.OnProgress = func(text string) { messages = append(messages, text) }
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	if _, err := cache.lock(ctx, "thing"); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("error %v", err)
	}
	if len(messages) != 1 || !strings.Contains(messages[0], "thing") {
		t.Errorf("got messages %q, want one that names the lock", messages)
	}
}

func TestDigest_IgnoresTests(t *testing.T) {
	dir := t.TempDir()
	digest := func() string {
		d, err := Digest([]string{dir}, "flags")
		if err != nil {
			t.Fatal(err)
		}
		return d
	}
	write := func(name, content string) {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	write("a.go", "package a")
	first := digest()
	write("a_test.go", "package a")
	if digest() != first {
		t.Error("a test changed it")
	}
	write("a.sql", "SELECT 1")
	if digest() == first {
		t.Error("a file that may be embedded did not change it")
	}
}

func TestRun_CancelTerminatesChildren(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	dir := t.TempDir()
	ended := make(chan error, 1)
	go func() {
		_, err := Run(ctx, dir, nil, "/bin/sh", "-c", "sleep 300 & echo $! >pid; wait")
		ended <- err
	}()
	var pid string
	for deadline := time.Now().Add(time.Minute); pid == "" &&
		time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
		content, _ := os.ReadFile(filepath.Join(dir, "pid"))
		pid = strings.TrimSpace(string(content))
	}
	cancel()
	if err := <-ended; !errors.Is(err, context.Canceled) {
		t.Errorf("error %v", err)
	}
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
		stat, err := os.ReadFile("/proc/" + pid + "/stat")
		if err != nil || strings.Contains(string(stat), ") Z ") {
			return
		}
	}
	t.Errorf("process %s is still there", pid)
}

func TestKubernetesVersion_MatchesModules(t *testing.T) {
	root, err := Root()
	if err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{
		"testenv/kube/go.mod": "k8s.io/kubernetes v" + kubernetesVersion,
		"go.mod":              "k8s.io/kubectl v0." + strings.TrimPrefix(kubernetesVersion, "1."),
	} {
		content, err := os.ReadFile(filepath.Join(root, path))
		if err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(string(content), want+"\n") && !strings.Contains(string(content), want+" ") {
			t.Errorf("%s does not require %s: change the version here", path, want)
		}
	}
}

// moduleVersions returns the version of each module that the given packages depend on.
func moduleVersions(t *testing.T, module string, packages ...string) map[string]string {
	t.Helper()
	format := "{{with .Module}}{{.Path}} {{with .Replace}}{{.Version}}{{else}}{{.Version}}{{end}}{{end}}"
	out, err := Run(t.Context(), module, Flags(), "go", append([]string{"list", "-deps", "-tags=" + buildTags, "-f",
		format},
		packages...)...)
	if err != nil {
		t.Fatal(err)
	}
	versions := map[string]string{}
	for _, line := range strings.Split(out, "\n") {
		if name, version, _ := strings.Cut(line, " "); version != "" {
			versions[name] = version
		}
	}
	return versions
}

func TestControlPlane_SharesDependencyVersions(t *testing.T) {
	requireFullScope(t, "the dependencies of other modules")
	root, err := Root()
	if err != nil {
		t.Fatal(err)
	}
	rootVersions := moduleVersions(t, root, "./bridge/cmd/...", "./agent/cmd/...", "./testenv/...")
	for name, version := range moduleVersions(t, filepath.Join(root, "testenv", "kube"), ".", Kwok().Package) {
		if rootVersions[name] != "" && rootVersions[name] != version {
			t.Errorf("%s is %s in go.mod and %s in testenv/kube/go.mod: make both the newer one", name, rootVersions[name],
				version)
		}
	}
}

// A fresh machine has no modules, so KwokStages cannot rely on a concurrent build to download them.
func TestKwokStages_DownloadsModule(t *testing.T) {
	requireFullScope(t, "the dependencies of other modules")
	root, err := Root()
	if err != nil {
		t.Fatal(err)
	}
	goEnv, err := Run(t.Context(), root, nil, "go", "env", "GOMODCACHE", "GOPROXY")
	if err != nil {
		t.Fatal(err)
	}
	modules, proxy, _ := strings.Cut(strings.TrimSpace(goEnv), "\n")
	t.Setenv("GOPROXY", "file://"+filepath.Join(modules, "cache", "download")+","+proxy)
	t.Setenv("GOMODCACHE", t.TempDir())
	t.Setenv("GOFLAGS", "-modcacherw") // a read-only module cache could not be removed
	cache := &Cache{Dir: t.TempDir(), Root: root}
	file, err := cache.KwokStages(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	stages, err := os.ReadFile(file)
	if err != nil || strings.Count(string(stages), "kind: Stage") < 5 {
		t.Errorf("%v\n%s", err, stages)
	}
}

func TestPrograms_SourcesExist(t *testing.T) {
	root, err := Root()
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range []Program{Kube(), Kwok(), Kubectl(), FastKubectl(), Vault(), Bridge(), Agent(), CLI(),
		Embedded(), Testenv(), Demo()} {
		for _, source := range p.Sources {
			if _, err := os.Stat(filepath.Join(root, p.Module, source)); err != nil {
				t.Errorf("%s: %v", p.Name, err)
			}
		}
	}
}

// The sources of each program must include every package that it is compiled from. Otherwise, suites would run a stale
// binary.
func TestPrograms_SourcesCoverAllPackages(t *testing.T) {
	root, err := Root()
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range []Program{Kubectl(), Bridge(), Agent(), CLI(), Embedded(), Faultnet(), Testenv(), Demo()} {
		out, err := Run(t.Context(), root, Flags(), "go", "list", "-deps", "-tags="+buildTags, "-f",
			"{{with .Module}}{{if .Main}}{{$.Dir}}{{end}}{{end}}", p.Package)
		if err != nil {
			t.Fatal(err)
		}
		for _, dir := range strings.Fields(out) {
			folder, err := filepath.Rel(root, dir)
			if err != nil {
				t.Fatal(err)
			}
			if !slices.ContainsFunc(p.Sources, func(source string) bool {
				return folder == source || strings.HasPrefix(folder, source+"/")
			}) {
				t.Errorf("%s is compiled from %s, which is not among its sources %v", p.Name, folder, p.Sources)
			}
		}
	}
}

func TestLocatePrograms_ToleratesMissingSourceDirectories(t *testing.T) {
	release := &Cache{Root: t.TempDir(), Dir: t.TempDir()}
	if _, err := release.locatePrograms(t.Context(), []Program{Bridge(), Agent(), CLI()}); err != nil {
		t.Error(err)
	}
}

func TestTool_ErrorListsPackages(t *testing.T) {
	t.Setenv("FAIRLEAD_INSTALL", "no")
	cache := &Cache{Dir: t.TempDir()}
	_, err := cache.Tool(t.Context(), Tool{
		Part: "loom", Name: "The loom", Packages: []string{"loom-core"},
		Find: func() (string, error) { return exec.LookPath("no-such-loom") },
	})
	var missing *MissingError
	if !errors.As(err, &missing) || missing.Part != "loom" ||
		!strings.Contains(err.Error(), "apt-get install loom-core") {
		t.Errorf("error %v", err)
	}
}
