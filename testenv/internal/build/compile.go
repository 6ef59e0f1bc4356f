package build

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"
)

// Flags are the environment of every build but those with the race detector: the Makefile exports the same. With one
// set of them a package is compiled once for programs, tests and images. Tags do not count: only the packages whose
// files they choose differ.
func Flags() []string {
	return []string{"CGO_ENABLED=0", "GOFLAGS=-buildvcs=false -trimpath", "GOWORK=off"}
}

// tags: kubectl's libraries can load plugins, which makes the linker keep whatever a plugin could call.
const buildTags = "kustomize_disable_go_plugin_support"

// packageTime is what a package takes on two cores, linking included: the first estimate, until there is a pace.
const estimatedPackageDuration = 250 * time.Millisecond

// Go builds a program unless the cache has it, and returns its path.
func (c *Cache) Go(ctx context.Context, p Program) (string, error) {
	paths, err := c.Programs(ctx, p)
	if err != nil {
		return "", err
	}
	return paths[0], nil
}

// kept is a program and where the cache keeps it.
type cachedProgram struct {
	Program
	path string
}

// Programs builds those programs that the cache lacks and returns the paths of all. Programs of one module are one
// build: Go compiles a package that several builds need at the same time once for each.
func (c *Cache) Programs(ctx context.Context, programs ...Program) ([]string, error) {
	all, err := c.locatePrograms(ctx, programs)
	if err != nil {
		return nil, err
	}
	var paths, modules []string
	missing := map[string][]cachedProgram{}
	for _, p := range all {
		paths = append(paths, p.path)
		if touch(p.path) {
			continue
		}
		if missing[p.Module] == nil {
			modules = append(modules, p.Module)
		}
		missing[p.Module] = append(missing[p.Module], p)
	}
	for _, module := range modules {
		if err := c.build(ctx, module, missing[module]); err != nil {
			return nil, err
		}
	}
	return paths, nil
}

// Has tells whether the cache has all of these programs.
func (c *Cache) Has(ctx context.Context, programs ...Program) (bool, error) {
	all, err := c.locatePrograms(ctx, programs)
	return err == nil && !slices.ContainsFunc(all, func(p cachedProgram) bool { return !touch(p.path) }), err
}

func (c *Cache) locatePrograms(ctx context.Context, programs []Program) ([]cachedProgram, error) {
	version, err := Run(ctx, c.Root, nil, "go", "env", "GOVERSION")
	if err != nil {
		return nil, err
	}
	var all []cachedProgram
	for _, p := range programs {
		var sources []string
		for _, source := range p.Sources {
			path := filepath.Join(c.Root, p.Module, source)
			if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
				continue // a release has not all of today's folders
			}
			sources = append(sources, path)
		}
		key, err := Digest(sources, append(Flags(), p.Package, p.Flags, buildTags, version, runtime.GOOS,
			runtime.GOARCH)...)
		if err != nil {
			return nil, err
		}
		all = append(all, cachedProgram{p, filepath.Join(c.Dir, p.Name, key)})
	}
	return all, nil
}

// build builds programs of one module.
func (c *Cache) build(ctx context.Context, module string, programs []cachedProgram) error {
	// One build of a module at a time, whoever asks: see Programs.
	unlock, err := c.lock(ctx, "compile-"+cmp.Or(filepath.Base(module), "project"))
	if err != nil {
		return err
	}
	defer unlock()
	// Another process may have built them while this one waited.
	programs = slices.DeleteFunc(programs, func(p cachedProgram) bool { return touch(p.path) })
	for len(programs) > 0 {
		// Go names a program after its package, and would write two of one package to the same file.
		var first, others []cachedProgram
		for _, p := range programs {
			if slices.ContainsFunc(first, func(q cachedProgram) bool { return q.binaryName() == p.binaryName() }) {
				others = append(others, p)
			} else {
				first = append(first, p)
			}
		}
		if err := c.buildBatch(ctx, module, first); err != nil {
			return err
		}
		programs = others
	}
	return nil
}

// buildOnce builds programs of one module, each of another package.
func (c *Cache) buildBatch(ctx context.Context, module string, programs []cachedProgram) error {
	directory, err := os.MkdirTemp(c.Dir, "build-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(directory) }()
	var flags, packages, names []string
	for _, p := range programs {
		names = append(names, p.Name)
		flags = append(flags, "-ldflags="+p.Package+"=-s -w "+p.Flags)
		packages = append(packages, p.Package)
	}
	if err := c.compile(ctx, filepath.Join(c.Root, module), directory, strings.Join(names, ", "), flags,
		packages); err != nil {
		return err
	}
	for _, p := range programs {
		built := filepath.Join(directory, p.binaryName())
		if _, err := c.Once(ctx, p.Name, filepath.Base(p.path), func(part string) error {
			return os.Rename(built, part)
		}); err != nil {
			return err
		}
	}
	return nil
}

// file is what `go build` calls the program.
func (p Program) binaryName() string {
	if p.Package == "." {
		return filepath.Base(p.Module)
	}
	return filepath.Base(p.Package)
}

// compile runs `go build` for packages of a module into a directory, and tells how far it is with what names calls
// them.
func (c *Cache) compile(ctx context.Context, module, outDir, names string, flags, packages []string) error {
	c.reportProgress("downloading Go modules")
	total, err := c.countStalePackages(ctx, module, packages)
	if err != nil {
		return err
	}
	progress := &buildProgress{total: total, startedAt: time.Now(), onProgress: func(text string) {
		c.reportProgress("compiling %s: %s", names, text)
	}}
	progress.report()
	reader, writer := io.Pipe()
	counted := make(chan struct{})
	go func() {
		defer close(counted)
		lines := bufio.NewScanner(reader)
		for lines.Scan() {
			if !strings.Contains(lines.Text(), " ") { // else it is a remark, and no package
				progress.advance()
			}
		}
		_, _ = io.Copy(io.Discard, reader)
	}()
	build := append([]string{"build", "-v", "-tags=" + buildTags, "-ldflags=-s -w", "-o", outDir + "/"},
		append(flags, packages...)...)
	// The compiler is faster with fewer garbage collections.
	_, err = runWithStderr(ctx, module, append(Flags(), "GOGC=400"), writer, "go", build...)
	err = errors.Join(explainBuildError(err), writer.Close())
	<-counted
	return err
}

// stale counts the packages that a build has to compile, apart from the programs' own: those always count as stale.
func (c *Cache) countStalePackages(ctx context.Context, module string, packages []string) (int, error) {
	list := append([]string{"list", "-deps", "-tags=" + buildTags, "-f",
		"{{if and .Stale (ne .Name \"main\")}}{{.ImportPath}}{{end}}"}, packages...)
	out, err := runWithIdleTimeout(ctx, moduleIdleTimeout, module, Flags(), "go", list...)
	return len(strings.Fields(out)), explainBuildError(err)
}

// pace tells how far a build is.
type buildProgress struct {
	total, built int
	startedAt    time.Time
	onProgress   func(text string)
}

func (p *buildProgress) advance() {
	p.built++
	p.report()
}

func (p *buildProgress) report() {
	p.onProgress(fmt.Sprintf("%d of %d packages%s", min(p.built, p.total), p.total,
		formatRemainingTime(p.built, p.total, time.Since(p.startedAt))))
}

// remaining says how long the rest of a build takes, from its pace so far; nothing for the last half minute.
func formatRemainingTime(built, total int, elapsed time.Duration) string {
	perPackage := estimatedPackageDuration
	if built*10 >= total && built > 0 {
		perPackage = elapsed / time.Duration(built)
	}
	left := time.Duration(total-built) * perPackage
	if left < 30*time.Second {
		return ""
	}
	return fmt.Sprintf(", about %d min left", int((left+59*time.Second)/time.Minute))
}
