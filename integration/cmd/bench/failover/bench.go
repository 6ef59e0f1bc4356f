package failover

import (
	"database/sql"
	"os/exec"

	"github.com/fairlead/fairlead/integration/cmd/bench/internal/setup"
	"github.com/fairlead/fairlead/integration/figure"
	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/fakekube"
)

// bench collects what was measured.
type bench struct {
	figure.Report
	options

	json     bool
	cleanups setup.Cleanups
	dir      string
	env      *testenv.Env
	db       *sql.DB
	// clusters have two applications each; the first of them are changed by nothing but probes.
	clusters         []*fakekube.Cluster
	applications     []*fakekube.Application
	probeClusters    int
	agentConfigFiles []string
	fleet            *exec.Cmd
	// token is the id of the one that the agents have.
	tokenID   string
	callRound int
}
