// Command prepare builds and downloads the dependencies of `make demo` and `make test`, and reports progress. It is
// kept small so that a first run prints progress within seconds.
//
//	prepare [PART...]    prepares the named parts, or all parts
//	prepare test|check   prepares only the parts that this make target uses
//	prepare gate         prepares only the parts that `make test` and `make ci` use
//	prepare demo         prepares the demo and copies its programs to bin/
//	prepare path cache   prints the cache directory
//	prepare path tools   prints the directory of the pinned development tools, built if necessary
//	prepare path plugin  prints the path of the plugin jar, built if necessary
//	prepare path java    prints the home of the JDK that builds the plugin
//	prepare path docker  prints the directory of Debian's Docker packages, unpacked if necessary
//	prepare path nodejs  prints the directory of node; node-modules prints that of the Deck plugin's npm packages
//	prepare path TOOL    prints the path of actionlint, cosign, govulncheck, helm or helm3, installed if necessary
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/fairlead/fairlead/testenv/internal/build"
	"github.com/fairlead/fairlead/testenv/internal/prepare"
	"github.com/fairlead/fairlead/testenv/internal/progress"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Args[1:])
	interrupted := ctx.Err() != nil
	stop()
	switch {
	case interrupted:
		fmt.Fprintln(os.Stderr, "interrupted; all processes were stopped, and finished builds are cached")
		os.Exit(130)
	case err != nil:
		fmt.Fprintln(os.Stderr, "prepare:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, names []string) error {
	cache, err := build.Open()
	if err != nil {
		return err
	}
	board := progress.New(os.Stderr)
	defer board.Close()
	if len(names) == 2 && names[0] == "path" {
		cache.OnProgress = func(text string) { board.Update(names[1], "%s", text) }
		path, err := findPath(ctx, cache, names[1])
		if err == nil {
			_, err = fmt.Println(path)
		}
		return err
	}
	if len(names) == 1 && names[0] == "demo" {
		if err := prepare.RunForDemo(ctx, cache, board, os.Getenv("CLUSTER"), os.Getenv("CLOUDDRIVER")); err != nil {
			return err
		}
		return installPrograms(ctx, cache)
	}
	targets := map[string]func() []prepare.Part{"test": prepare.Test, "check": prepare.Check, "gate": prepare.Gate}
	if len(names) == 1 && targets[names[0]] != nil {
		return prepare.Run(ctx, cache, board, targets[names[0]]())
	}
	parts, err := prepare.Filter(prepare.All(), names)
	if err != nil {
		return err
	}
	return prepare.Run(ctx, cache, board, parts)
}

func findPath(ctx context.Context, cache *build.Cache, name string) (string, error) {
	switch name {
	case "cache":
		return cache.Dir, nil
	case "tools":
		return cache.Tools(ctx)
	case "nodejs":
		return cache.NodeJS(ctx)
	case "node-modules":
		return cache.NodeModules(ctx)
	case "docker":
		return cache.DockerPackages(ctx)
	case "java":
		// On a terminal, the board would erase the reason why JAVA_HOME is not used.
		cache.OnProgress = func(text string) { fmt.Fprintln(os.Stderr, "java:", text) }
		return cache.JavaHome(ctx)
	case "plugin":
		return cache.PluginJar(ctx)
	}
	return cache.PinnedTool(ctx, name)
}

// installPrograms copies the programs that users run directly to bin/.
func installPrograms(ctx context.Context, cache *build.Cache) error {
	programs := prepare.UserPrograms()
	paths, err := cache.Programs(ctx, programs...)
	if err != nil {
		return err
	}
	bin := filepath.Join(cache.Root, "bin")
	if err := os.MkdirAll(bin, 0o755); err != nil {
		return err
	}
	for i, p := range programs {
		if err := copyFile(filepath.Join(bin, p.Name), paths[i]); err != nil {
			return err
		}
	}
	return nil
}

// copyFile atomically replaces the executable at to with a copy of from.
func copyFile(to, from string) error {
	source, err := os.Open(from)
	if err != nil {
		return err
	}
	defer func() { _ = source.Close() }()
	tempFile, err := os.CreateTemp(filepath.Dir(to), filepath.Base(to)+"-")
	if err != nil {
		return err
	}
	_, err = io.Copy(tempFile, source)
	err = errors.Join(err, tempFile.Chmod(0o755), tempFile.Close())
	if err == nil {
		err = os.Rename(tempFile.Name(), to)
	}
	if err != nil {
		return errors.Join(err, os.Remove(tempFile.Name()))
	}
	return nil
}
