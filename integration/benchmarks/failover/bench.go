package failover

import (
	"database/sql"
	"os/exec"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/setup"
	"github.com/fairlead/fairlead/integration/internal/measurement"
	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/fakekube"
)

// bench holds the settings, environment and results of a benchmark run.
type bench struct {
	measurement.Report
	options

	json     bool
	cleanups setup.Cleanups
	dir      string
	env      *testenv.Env
	db       *sql.DB
	// clusters have two applications each. In the first probeClusters clusters, only probes make changes.
	clusters         []*fakekube.Cluster
	applications     []*fakekube.Application
	probeClusters    int
	agentConfigFiles []string
	fleet            *exec.Cmd
	// tokenID identifies the agents' current token.
	tokenID   string
	callRound int
}
