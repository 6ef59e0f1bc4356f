// Package prepare builds and fetches what environments need before they need it. Everything begins at once: compilers,
// packages of the system and Maven wait for different things.
package prepare

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/testenv/internal/build"
	"github.com/fairlead/fairlead/testenv/internal/progress"
	"golang.org/x/sync/errgroup"
)

// Part is one thing that is made ahead.
type Part struct {
	Name string
	// Programs are built together with those of other parts.
	Programs []build.Program
	// Make does what is not a program; may be nil.
	Make func(ctx context.Context, cache *build.Cache) error
	// Compiles reports whether Make may run the Go compiler. Such parts are built one at a time, after all Programs,
	// because concurrent builds would each compile the packages that they share.
	Compiles bool
}

// tool is the part that finds a program of the machine, or installs it.
func tool(name string, which build.Tool) Part {
	return Part{Name: name, Make: func(ctx context.Context, cache *build.Cache) error {
		_, err := cache.Tool(ctx, which)
		return err
	}}
}

// Gate returns the parts that `make test` uses, and no others.
func Gate() []Part {
	versions := build.ClouddriverVersions()
	return []Part{
		{Name: "programs", Programs: []build.Program{build.Bridge(), build.Agent(), build.CLI(), build.Kubectl(),
			build.FastKubectl(), build.Embedded()}},
		compiled("control-plane", (*build.Cache).ControlPlane),
		compiled("vault", (*build.Cache).VaultProgram),
		compiled("tools", (*build.Cache).Tools),
		tool("mariadb", build.MariaDB()),
		tool("gcc", build.CCompiler()),
		tool("chromium", build.Chromium()),
		fetched("axe", (*build.Cache).Axe),
		tool("java", build.Java()),
		tool("maven", build.Maven()),
		fetched("plugin", (*build.Cache).PluginJar),
		clouddriver(build.Host),
		clouddriver(versions[len(versions)-1]),
	}
}

// All returns the parts of all environments and tests.
func All() []Part {
	parts := append(Gate(),
		Part{Name: "kube", Programs: []build.Program{build.Kube(), build.Kwok()}},
		fetched("kwok-stages", (*build.Cache).KwokStages),
		fetched("mysql8", (*build.Cache).MySQL),
		tool("redis", build.Redis()),
	)
	versions := build.ClouddriverVersions()
	for _, version := range versions[:len(versions)-1] {
		parts = append(parts, clouddriver(version))
	}
	return parts
}

// fetched returns the part that get provides.
func fetched[T any](name string, get func(*build.Cache, context.Context) (T, error)) Part {
	return Part{Name: name, Make: func(ctx context.Context, cache *build.Cache) error {
		_, err := get(cache, ctx)
		return err
	}}
}

// compiled is like fetched, for a part that may run the Go compiler.
func compiled[T any](name string, get func(*build.Cache, context.Context) (T, error)) Part {
	part := fetched(name, get)
	part.Compiles = true
	return part
}

// Typed are the programs that a person types once the demo has run.
func Typed() []build.Program { return []build.Program{build.CLI(), build.Testenv(), build.Demo()} }

// Demo are the parts of the demo with a cluster of that kind.
func Demo(cluster string) []Part {
	programs := append(Typed(), build.Bridge(), build.Agent(), build.Embedded())
	parts := []Part{tool("mariadb", build.MariaDB())}
	if cluster == Full {
		programs = append(programs, build.Kube(), build.Kwok())
	}
	if cluster == "" || cluster == Fastest || cluster == Docker {
		parts = append(parts, Part{Name: "cluster", Make: func(ctx context.Context, cache *build.Cache) error {
			if chosen, err := Choose(ctx, cache, cluster); err != nil || chosen != Embedded {
				return err
			}
			// Whatever keeps the image from arriving, the embedded cluster is there.
			_ = Fetch(ctx, cache.OnProgress)
			return ctx.Err()
		}})
	}
	parts = append(parts, Part{Name: "clouddriver", Make: func(ctx context.Context, cache *build.Cache) error {
		wanted := os.Getenv("CLOUDDRIVER")
		if wanted == "none" {
			return nil
		}
		if _, err := cache.Clouddriver(ctx, wanted); err != nil {
			return err
		}
		if _, err := cache.PluginJar(ctx); err != nil {
			return err
		}
		_, err := cache.Go(ctx, build.Kubectl()) // the stock account runs it
		return err
	}})
	return append(parts, Part{Name: "programs", Programs: programs})
}

// clouddriver returns the class path of a Clouddriver release as a part.
func clouddriver(version string) Part {
	return Part{Name: "clouddriver " + version, Make: func(ctx context.Context, cache *build.Cache) error {
		_, err := cache.ClouddriverOrSameGeneration(ctx, version)
		return err
	}}
}

// Only are the parts of those names; no names mean all.
func Only(parts []Part, names []string) ([]Part, error) {
	if len(names) == 0 {
		return parts, nil
	}
	var known []string
	for _, p := range parts {
		known = append(known, p.Name)
	}
	for _, name := range names {
		if !slices.Contains(known, name) {
			return nil, fmt.Errorf("no part %q: choose of %s", name, strings.Join(known, ", "))
		}
	}
	return slices.DeleteFunc(parts, func(p Part) bool { return !slices.Contains(names, p.Name) }), nil
}

// Run makes all parts at the same time. What the machine lacks it says and leaves out; tests that need it say so too.
func Run(ctx context.Context, cache *build.Cache, board *progress.Board, parts []Part) error {
	group, ctx := errgroup.WithContext(ctx)
	var programs []build.Program
	var sequential []Part
	for _, p := range parts {
		programs = append(programs, p.Programs...)
		switch {
		case p.Compiles:
			sequential = append(sequential, p)
		case p.Make != nil:
			group.Go(func() error { return one(ctx, cache, board, p.Name, p.Make) })
		}
	}
	group.Go(func() error {
		buildPrograms := func(ctx context.Context, cache *build.Cache) error {
			_, err := cache.Programs(ctx, programs...)
			return err
		}
		for _, p := range slices.Insert(sequential, 0, Part{Name: "programs", Make: buildPrograms}) {
			if err := one(ctx, cache, board, p.Name, p.Make); err != nil {
				return err
			}
		}
		return nil
	})
	return group.Wait()
}

// one makes a part, and says how that ends.
func one(ctx context.Context, cache *build.Cache, board *progress.Board, name string,
	work func(context.Context, *build.Cache) error) error {
	started := time.Now()
	own := *cache
	own.OnProgress = func(text string) { board.Begin(name, "%s", text) }
	err := work(ctx, &own)
	var missing *build.MissingError
	switch {
	case errors.As(err, &missing):
		board.Ready(name, "skipped: %v", err)
	case err != nil:
		board.Drop(name)
		return fmt.Errorf("%s: %w", name, err)
	case time.Since(started) > time.Second:
		board.Ready(name, "ready")
	default:
		board.Drop(name)
	}
	return nil
}
