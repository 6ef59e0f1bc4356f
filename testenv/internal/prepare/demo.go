package prepare

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/testenv/internal/build"
	"github.com/fairlead/fairlead/testenv/internal/progress"
)

// UserPrograms returns the programs that a user runs directly after the demo.
func UserPrograms() []build.Program {
	return []build.Program{build.CLI(), build.Testenv(), build.Demo()}
}

// RunForDemo prepares the demo for the values of its variables CLUSTER and CLOUDDRIVER. It checks them before it
// builds anything, and stops at the first part that is unavailable.
func RunForDemo(ctx context.Context, cache *build.Cache, board *progress.Board, cluster, clouddriver string) error {
	if cluster != "" && !slices.Contains(Kinds(), cluster) {
		return fmt.Errorf("invalid CLUSTER %q: choose from %s", cluster, strings.Join(Kinds(), ", "))
	}
	if clouddriver == build.Host || build.CheckRelease(clouddriver) != nil {
		return fmt.Errorf("invalid CLOUDDRIVER %q: specify a supported release of Spinnaker, such as %s", clouddriver,
			build.PublishedRelease)
	}

	parts := demoParts(cluster, clouddriver)
	for i := range parts {
		parts[i].IsRequired = true
	}
	return Run(ctx, cache, board, parts)
}

func demoParts(cluster, clouddriver string) []Part {
	programs := append(UserPrograms(), build.Bridge(), build.Agent(), build.Embedded(), build.Kubectl(),
		build.FakeFront50())
	if cluster == Full {
		programs = append(programs, build.Kube(), build.Kwok())
	}
	return []Part{
		toolPart("mariadb", build.MariaDB()),
		toolPart("redis", build.Redis()),
		cachedPart("plugin", (*build.Cache).PluginJar),
		clouddriverPart(clouddriver),
		servicePart("orca"),
		{Name: "programs", Programs: programs},
	}
}
