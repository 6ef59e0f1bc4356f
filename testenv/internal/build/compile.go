package build

import (
	"bufio"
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

// estimatedPackageDuration is the build time per package on two cores, including linking. It is used until the actual
// rate is known.
const estimatedPackageDuration = 250 * time.Millisecond

// Go builds a program unless the cache has it, and returns its path.
func (c *Cache) Go(ctx context.Context, p Program) (string, error) {
	paths, err := c.Programs(ctx, p)
	if err != nil {
		return "", err
	}
	return paths[0], nil
}

// cachedProgram is a program and its path in the cache.
type cachedProgram struct {
	Program
	path string
}

// Programs builds the programs that are not cached and returns the paths of all programs. Programs of one module are
// built together, because concurrent Go builds each compile the packages that they share.
func (c *Cache) Programs(ctx context.Context, programs ...Program) ([]string, error) {
	for _, p := range programs {
		if err := c.Scope.requireProgram(p); err != nil {
			return nil, err
		}
	}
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

func (c *Cache) locatePrograms(ctx context.Context, programs []Program) ([]cachedProgram, error) {
	version, err := Run(ctx, c.Root, c.goEnv, "go", "env", "GOVERSION")
	if err != nil {
		return nil, err
	}
	var all []cachedProgram
	for _, p := range programs {
		var sources []string
		for _, source := range p.Sources {
			path := filepath.Join(c.Root, p.Module, source)
			if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
				continue // older releases do not have every directory
			}
			sources = append(sources, path)
		}
		key, err := Digest(sources, append(Flags(), p.Package, p.Flags, version, runtime.GOOS, runtime.GOARCH)...)
		if err != nil {
			return nil, err
		}
		all = append(all, cachedProgram{p, filepath.Join(c.Dir, p.Name, key)})
	}
	return all, nil
}

// build builds programs of one module.
func (c *Cache) build(ctx context.Context, module string, programs []cachedProgram) error {
	// Only one build runs at a time, because modules share packages too. See Programs.
	unlock, err := c.lock(ctx, "programs")
	if err != nil {
		return err
	}
	defer unlock()
	// Another process may have built them while this one waited.
	programs = slices.DeleteFunc(programs, func(p cachedProgram) bool { return touch(p.path) })
	for len(programs) > 0 {
		// Go names a binary after its package, so two programs of one package would be written to the same file.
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

// buildBatch builds programs of one module with a single command. Their packages must be distinct.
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

// binaryName returns the file name that `go build` gives the program.
func (p Program) binaryName() string {
	if p.Package == "." {
		return filepath.Base(p.Module)
	}
	return filepath.Base(p.Package)
}

// compile builds packages of a module into outDir. names identifies the programs in progress messages.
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
			if !strings.Contains(lines.Text(), " ") { // lines with spaces are messages, not package names
				progress.advance()
			}
		}
		_, _ = io.Copy(io.Discard, reader)
	}()
	env, parallel := BulkCompiler()
	build := append([]string{"build", "-v", parallel, "-ldflags=-s -w", "-o", outDir + "/"},
		append(flags, packages...)...)
	_, err = runWithStderr(ctx, module, slices.Concat(Flags(), c.goEnv, env), writer, "go", build...)
	err = errors.Join(explainBuildError(err), writer.Close())
	<-counted
	return err
}

// countStalePackages returns the number of packages that a build has to compile. It excludes main packages, which are
// always stale.
func (c *Cache) countStalePackages(ctx context.Context, module string, packages []string) (int, error) {
	list := append([]string{"list", "-deps", "-f",
		"{{if and .Stale (ne .Name \"main\")}}{{.ImportPath}}{{end}}"}, packages...)
	// This command also downloads the modules, and by default only one for each core at a time.
	env := slices.Concat(Flags(), c.goEnv, []string{"GOMAXPROCS=16"})
	out, err := runWithIdleTimeout(ctx, moduleIdleTimeout, module, env, "go", list...)
	return len(strings.Fields(out)), explainBuildError(err)
}

// buildProgress reports the progress of a build.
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
	if p.total == 0 {
		p.onProgress("linking")
		return
	}
	p.onProgress(fmt.Sprintf("%d of %d packages%s", min(p.built, p.total), p.total,
		formatRemainingTime(p.built, p.total, time.Since(p.startedAt))))
}

// formatRemainingTime estimates the remaining build time from the rate so far. It returns "" for the last 30 seconds.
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
