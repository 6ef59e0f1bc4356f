package cache

import (
	"fmt"

	"github.com/fairlead/fairlead/integration/figure"
)

// bench collects what was measured.
type bench struct {
	figure.Report
	options

	json bool
	// allKinds are cached, and not only the usual ones.
	allKinds bool
	// java are arguments for Clouddriver's Java.
	javaArgs []string
	// profiles is a directory; "": none are wanted.
	profileDir string
}

// databaseArguments make MariaDB as large as the bench wants it.
func (b *bench) databaseArguments() []string {
	if b.databaseMiB == 0 {
		return nil
	}
	return []string{fmt.Sprintf("--innodb-buffer-pool-size=%dM", b.databaseMiB),
		fmt.Sprintf("--innodb-log-file-size=%dM", b.databaseMiB)}
}
