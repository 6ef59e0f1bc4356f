package prepare

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/testenv/internal/build"
)

// NoClouddriver is the release name that selects neither a Clouddriver nor the plugin host.
const NoClouddriver = "none"

// UserPrograms returns the programs that a user runs directly after the demo.
func UserPrograms() []build.Program {
	return []build.Program{build.CLI(), build.Testenv(), build.Demo()}
}

// ValidateDemoCluster returns an error unless cluster is a value of the demo's CLUSTER variable.
func ValidateDemoCluster(cluster string) error {
	if cluster == "" || slices.Contains(Kinds(), cluster) {
		return nil
	}
	return fmt.Errorf("invalid CLUSTER %q: choose from %s", cluster, strings.Join(Kinds(), ", "))
}

// Demo returns the parts that the demo needs with the given kind of cluster.
func Demo(cluster string) []Part {
	programs := append(UserPrograms(), build.Bridge(), build.Agent(), build.Embedded())
	parts := []Part{toolPart("mariadb", build.MariaDB())}
	if cluster == Full {
		programs = append(programs, build.Kube(), build.Kwok())
	}
	if cluster == "" || cluster == Fastest || cluster == Docker {
		parts = append(parts, Part{Name: "cluster", Prepare: func(ctx context.Context, cache *build.Cache) error {
			if chosen, err := ChooseCluster(ctx, cache, cluster); err != nil || chosen != Embedded {
				return err
			}
			// If the pull fails for any reason, the demo falls back to the embedded cluster.
			_ = PullImage(ctx, cache.OnProgress)
			return ctx.Err()
		}})
	}
	if os.Getenv("COMPARE") != "" {
		programs = append(programs, build.Kubectl())
	}
	parts = append(parts, Part{Name: "plugin", Prepare: prepareDemoPlugin})
	return append(parts, Part{Name: "programs", Programs: programs})
}

func prepareDemoPlugin(ctx context.Context, cache *build.Cache) error {
	choice, err := ChooseClouddriver(ctx, cache, os.Getenv("CLOUDDRIVER"))
	if err != nil {
		return fmt.Errorf("%w\nTo run the demo without the plugin, use CLOUDDRIVER=none make demo", err)
	}
	if choice.Release == NoClouddriver {
		return choice.Missing // Run reports the part as skipped.
	}
	return nil
}

// ClouddriverChoice is the program that loads the plugin.
type ClouddriverChoice struct {
	// Release is the requested release, "host" or "none".
	Release string
	// Missing describes the dependency that prevented a better choice. It is nil for the requested release.
	Missing error
}

// ChooseClouddriver prepares the plugin and the requested Clouddriver. If a dependency is missing, it falls back to the
// plugin host, and then to NoClouddriver. A failed build is an error.
func ChooseClouddriver(ctx context.Context, cache *build.Cache, requested string) (ClouddriverChoice, error) {
	return chooseClouddriver(requested, func(release string) error { return prepareClouddriver(ctx, cache, release) })
}

func chooseClouddriver(requested string, prepare func(release string) error) (ClouddriverChoice, error) {
	if requested == NoClouddriver {
		return ClouddriverChoice{Release: NoClouddriver}, nil
	}
	if err := build.CheckRelease(requested); err != nil {
		return ClouddriverChoice{}, err
	}

	var missing error
	for _, release := range []string{requested, build.Host} {
		err := prepare(release)
		if _, isMissing := errors.AsType[*build.MissingError](err); !isMissing {
			return ClouddriverChoice{Release: release, Missing: missing}, err
		}
		missing = err
	}
	return ClouddriverChoice{Release: NoClouddriver, Missing: missing}, nil
}

// prepareClouddriver runs one Maven build at a time, because concurrent builds would each download the same libraries.
func prepareClouddriver(ctx context.Context, cache *build.Cache, release string) error {
	// A build that cannot start must not be announced.
	for _, tool := range []build.Tool{build.Java(), build.Maven()} {
		if _, err := cache.Tool(ctx, tool); err != nil {
			return err
		}
	}

	if _, err := cache.PluginJar(ctx); err != nil {
		return err
	}
	clouddriver, err := cache.Clouddriver(ctx, release)
	if err != nil {
		return err
	}
	_, err = cache.JavaFor(ctx, clouddriver.ClassPath, clouddriver.Main)
	return err
}
