package testenv

import (
	"context"
	"errors"
	"os"
	"sync"
	"testing"
)

// RunningEnvVariable is the environment variable that makes a SharedEnv use the environment that is already running in
// a directory.
const RunningEnvVariable = "FAIRLEAD_TESTENV_DIR"

// SharedEnv is one environment for all tests of a package. The first test that needs it starts it, and TestMain closes
// it.
type SharedEnv struct {
	// Options describe the environment. Dir is ignored.
	Options Options

	once sync.Once
	env  *Env
	err  error
	// dir is empty unless this process started the environment.
	dir string
}

// Get returns the environment. It skips the test if a dependency is missing.
func (s *SharedEnv) Get(t testing.TB) *Env {
	t.Helper()
	s.once.Do(func() { s.env, s.err = s.start(t) })
	SkipIfMissing(t, "an environment", s.err)
	return s.env
}

func (s *SharedEnv) start(t testing.TB) (*Env, error) {
	if dir := os.Getenv(RunningEnvVariable); dir != "" {
		return Open(dir)
	}
	options := s.Options
	options.DiesWithParent, options.forTest, options.Progress = true, true, testLogWriter{t}
	var err error
	if options.Clouddriver, err = resolveRelease(t.Context(), options.Clouddriver, options.Progress); err != nil {
		return nil, err
	}
	if s.dir, err = os.MkdirTemp("", "testenv"); err != nil {
		return nil, err
	}
	options.Dir = s.dir
	return Up(t.Context(), options)
}

// Close stops the environment if this process started it. With keepLogs, it leaves the directory in place and returns
// it.
func (s *SharedEnv) Close(keepLogs bool) (logDir string, err error) {
	if s.dir == "" {
		return "", nil
	}
	if s.env != nil {
		err = s.env.Down(context.Background())
	}
	if keepLogs {
		return s.dir, err
	}
	return "", errors.Join(err, os.RemoveAll(s.dir))
}
