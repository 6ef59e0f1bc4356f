package cache

import (
	"fmt"

	"github.com/fairlead/fairlead/integration/internal/measurement"
	"github.com/fairlead/fairlead/testenv"
)

// bench holds the settings and results of a benchmark run.
type bench struct {
	measurement.Report
	options

	json bool
	// database is the kind of server of the current run.
	database string
	// withoutProxy connects the agent directly to the bridge, so that counting bytes costs no CPU time.
	withoutProxy bool
	// allKinds enables caching of all kinds instead of only the default ones.
	allKinds bool
	// profileDir is the directory for profiles. If it is empty, profiling is disabled.
	profileDir string
}

// databaseArguments returns the server arguments that set the size of the buffer pool and the log.
func (b *bench) databaseArguments() []string {
	if b.databaseMiB == 0 {
		return nil
	}
	if b.database == testenv.PostgresDatabase {
		return []string{fmt.Sprintf("--shared_buffers=%dMB", b.databaseMiB),
			fmt.Sprintf("--max_wal_size=%dMB", b.databaseMiB)}
	}
	return []string{fmt.Sprintf("--innodb-buffer-pool-size=%dM", b.databaseMiB),
		fmt.Sprintf("--innodb-log-file-size=%dM", b.databaseMiB)}
}
