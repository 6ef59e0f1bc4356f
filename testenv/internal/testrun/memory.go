package testrun

import (
	"os"
	"syscall"
)

const (
	databaseDirVariable = "FAIRLEAD_TEST_DATABASE_DIR"
	// minDatabaseBytes excludes containers with a small /dev/shm, and machines with little memory.
	minDatabaseBytes = 6 << 30
)

// DatabasesInMemory returns the environment that puts the database servers of unit tests below memoryDir, where
// creating tables takes less than half of the CPU time. cleanup also removes the files of tests that crashed. The
// environment is empty if memoryDir is unusable, or if the user has chosen a directory.
func DatabasesInMemory(memoryDir string) (env []string, cleanup func()) {
	var stat syscall.Statfs_t
	if os.Getenv(databaseDirVariable) != "" || syscall.Statfs(memoryDir, &stat) != nil ||
		stat.Bavail*uint64(stat.Bsize) < minDatabaseBytes {
		return nil, func() {}
	}
	dir, err := os.MkdirTemp(memoryDir, "fairlead-")
	if err != nil {
		return nil, func() {}
	}
	// Root runs PostgreSQL as another user.
	if os.Chmod(dir, 0o711) == nil {
		env = []string{databaseDirVariable + "=" + dir}
	}
	return env, func() { _ = os.RemoveAll(dir) }
}
