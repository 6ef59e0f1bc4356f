// Package prepare builds and downloads the dependencies of test environments ahead of time. Parts are prepared
// concurrently, because compilers, system packages and Maven have different bottlenecks.
package prepare

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/testenv/internal/build"
	"github.com/fairlead/fairlead/testenv/internal/progress"
	"golang.org/x/sync/errgroup"
)

// Part is one dependency that is prepared ahead of time.
type Part struct {
	Name string
	// Programs are built together with those of other parts.
	Programs []build.Program
	// Prepare, if set, provides whatever is not in Programs.
	Prepare func(ctx context.Context, cache *build.Cache) error
	// IsRequired makes it an error if the part is unavailable on this machine.
	IsRequired bool
}

// toolPart returns a part that finds or installs a system tool.
func toolPart(name string, tool build.Tool) Part {
	return Part{Name: name, Prepare: func(ctx context.Context, cache *build.Cache) error {
		_, err := cache.Tool(ctx, tool)
		return err
	}}
}

// Test returns the parts that `make test` uses, and no others.
func Test() []Part {
	return []Part{
		{Name: "programs", Programs: []build.Program{build.Bridge(), build.Agent(), build.CLI(), build.FastKubectl(),
			build.Embedded(), build.FakeFront50()}},
		toolPart("mariadb", build.MariaDB()),
		toolPart("redis", build.Redis()),
		toolPart("java", build.Java()),
		toolPart("maven", build.Maven()),
		cachedPart("plugin", (*build.Cache).PluginJar),
		clouddriverPart(""),
		servicePart("orca"),
	}
}

// Check returns the parts that `make check` uses.
func Check() []Part {
	return append(Test(),
		cachedPart("tools", (*build.Cache).Tools),
		cachedPart("node-modules", (*build.Cache).NodeModules),
	)
}

// Gate returns the parts that `make test` and `make ci` use.
func Gate() []Part {
	return append(Check(),
		Part{Name: "kubectl", Programs: []build.Program{build.Kubectl()}},
		cachedPart("control-plane", (*build.Cache).ControlPlane),
		cachedPart("node", (*build.Cache).Node),
		cachedPart("kubectl-1.22", (*build.Cache).ImageKubectl),
		cachedPart("vault", (*build.Cache).VaultProgram),
		toolPart("postgres", build.Postgres()),
		toolPart("pgbouncer", build.PgBouncer()),
		toolPart("gcc", build.CCompiler()),
		toolPart("chromium", build.Chromium()),
		cachedPart("axe", (*build.Cache).Axe),
		clouddriverPart(build.Host),
		servicePart("fiat"),
		servicePart("front50"),
		servicePart("gate"),
	)
}

// All returns the parts of all environments and tests.
func All() []Part {
	parts := append(Gate(),
		Part{Name: "kube", Programs: []build.Program{build.Kube(), build.Kwok()}},
		Part{Name: "dex", Programs: []build.Program{build.Dex()}},
		cachedPart("keycloak", (*build.Cache).Keycloak),
		cachedPart("kwok-stages", (*build.Cache).KwokStages),
		cachedPart("mysql8", (*build.Cache).MySQL),
	)
	for _, version := range build.ClouddriverVersions() {
		parts = append(parts, clouddriverPart(version))
	}
	return parts
}

// cachedPart returns the part that get provides.
func cachedPart[T any](name string, get func(*build.Cache, context.Context) (T, error)) Part {
	return Part{Name: name, Prepare: func(ctx context.Context, cache *build.Cache) error {
		_, err := get(cache, ctx)
		return err
	}}
}

// clouddriverPart returns a part that provides a Clouddriver release. An empty release selects the default.
func clouddriverPart(release string) Part {
	name := strings.TrimSpace("clouddriver " + release)
	return Part{Name: name, Prepare: func(ctx context.Context, cache *build.Cache) error {
		_, err := cache.Clouddriver(ctx, release)
		return err
	}}
}

// servicePart returns a part that provides a Spinnaker service other than Clouddriver.
func servicePart(name string) Part {
	return Part{Name: name, Prepare: func(ctx context.Context, cache *build.Cache) error {
		_, err := cache.Service(ctx, name)
		return err
	}}
}

// Filter returns the parts with the given names, or all parts if names is empty.
func Filter(parts []Part, names []string) ([]Part, error) {
	if len(names) == 0 {
		return parts, nil
	}
	var known []string
	for _, p := range parts {
		known = append(known, p.Name)
	}
	for _, name := range names {
		if !slices.Contains(known, name) {
			return nil, fmt.Errorf("unknown part %q: choose from %s", name, strings.Join(known, ", "))
		}
	}
	return slices.DeleteFunc(parts, func(p Part) bool { return !slices.Contains(names, p.Name) }), nil
}

// Run prepares all parts concurrently. It reports and skips the optional parts that are unavailable on this machine.
// Tests that need those parts are skipped too.
func Run(ctx context.Context, cache *build.Cache, board *progress.Board, parts []Part) error {
	group, ctx := errgroup.WithContext(ctx)
	var programs []build.Program
	for _, p := range parts {
		programs = append(programs, p.Programs...)
		if p.Prepare != nil {
			group.Go(func() error { return runPart(ctx, cache, board, p) })
		}
	}
	group.Go(func() error {
		compile := func(ctx context.Context, cache *build.Cache) error {
			_, err := cache.Programs(ctx, programs...)
			return err
		}
		return runPart(ctx, cache, board, Part{Name: "programs", Prepare: compile})
	})
	return group.Wait()
}

// runPart prepares one part and reports the result.
func runPart(ctx context.Context, cache *build.Cache, board *progress.Board, part Part) error {
	started := time.Now()
	partCache := *cache
	partCache.OnProgress = func(text string) { board.Update(part.Name, "%s", text) }
	err := part.Prepare(ctx, &partCache)
	_, isMissing := errors.AsType[*build.MissingError](err)
	switch {
	case isMissing && !part.IsRequired:
		board.Finish(part.Name, "skipped: %v", err)
	case err != nil:
		board.Drop(part.Name)
		return fmt.Errorf("%s: %w", part.Name, err)
	case time.Since(started) > time.Second:
		board.Finish(part.Name, "prepared")
	default:
		board.Drop(part.Name)
	}
	return nil
}
