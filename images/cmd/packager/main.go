// Command packager implements "make dist", "make push" and "make images". It runs in the root of the repository, and
// reads its settings from the make variables in its environment. docs/reference/installation.md describes them.
//
//	packager dist | push | images
package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"strconv"
	"syscall"

	"github.com/fairlead/fairlead/images/internal/dist"
	"github.com/fairlead/fairlead/internal/release/source"
)

// exitInterrupted is the exit code of a shell whose command was interrupted.
const exitInterrupted = 130

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	err := run(ctx, os.Args[1:])
	interrupted := ctx.Err() != nil
	stop()
	switch {
	case err == nil:
	case interrupted:
		fmt.Fprintln(os.Stderr, "error: interrupted; repeat the command to continue, because finished work is cached")
		os.Exit(exitInterrupted)
	default:
		fmt.Fprintln(os.Stderr, "error:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	targets := map[string]func(context.Context) error{"dist": runDist, "push": runPush, "images": runImages}
	if len(args) != 1 || targets[args[0]] == nil {
		return errors.New("usage: packager dist | push | images")
	}
	return targets[args[0]](ctx)
}

func boolVariable(name string) (bool, error) {
	value, err := strconv.ParseBool(cmp.Or(os.Getenv(name), "0"))
	if err != nil {
		return false, fmt.Errorf("invalid %s %q: use 1 or 0", name, os.Getenv(name))
	}
	return value, nil
}

// buildPlan holds the validated inputs of a build.
type buildPlan struct {
	tree      *source.Tree
	dir       string
	platforms []dist.Platform
}

func planBuild(ctx context.Context) (*buildPlan, error) {
	allowDirty, err := boolVariable("ALLOW_DIRTY")
	if err != nil {
		return nil, err
	}
	p := &buildPlan{}
	if p.platforms, err = dist.ParsePlatforms(os.Getenv("PLATFORMS")); err != nil {
		return nil, err
	}
	root, err := os.Getwd()
	if err != nil {
		return nil, err
	}
	requestedDir, err := filepath.Abs(cmp.Or(os.Getenv("DIST"), "dist"))
	if err != nil {
		return nil, err
	}
	// If DIST is a symbolic link, the release replaces the directory that it points to.
	p.dir = requestedDir
	if target, err := filepath.EvalSymlinks(requestedDir); err == nil {
		p.dir = target
	}
	if err := dist.CheckReplaceable(p.dir); err != nil {
		return nil, err
	}
	if p.tree, err = source.Inspect(ctx, root, requestedDir, dist.StagingDir(requestedDir)); err != nil {
		return nil, err
	}
	if allowDirty {
		return p, nil
	}
	return p, p.tree.RequireClean()
}

func (p *buildPlan) build(ctx context.Context) (*dist.Release, error) {
	r, err := dist.Build(ctx, p.tree, p.dir, p.platforms, os.Stderr)
	if err == nil {
		fmt.Printf("Built Fairlead %s from %s in %s\n", r.Version, r.Revision, r.Dir)
	}
	return r, err
}

func runDist(ctx context.Context) error {
	plan, err := planBuild(ctx)
	if err == nil {
		_, err = plan.build(ctx)
	}
	return err
}
