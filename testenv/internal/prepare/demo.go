package prepare

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/testenv/internal/build"
)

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
	programs := append(UserPrograms(), build.Bridge(), build.Agent(), build.Embedded(), build.Kubectl(),
		build.FakeFront50())
	if cluster == Full {
		programs = append(programs, build.Kube(), build.Kwok())
	}
	return []Part{
		toolPart("mariadb", build.MariaDB()),
		toolPart("redis", build.Redis()),
		cachedPart("plugin", (*build.Cache).PluginJar),
		clouddriverPart(os.Getenv("CLOUDDRIVER")),
		servicePart("orca"),
		{Name: "programs", Programs: programs},
	}
}
