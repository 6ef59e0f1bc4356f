package testenv

import (
	"context"
	"strings"
	"testing"
	"time"
)

// UpForTest brings an environment up for one test, and down with it, however the test's process ends. If the test
// fails, the ends of the logs are shown. The test is skipped where the machine lacks a part.
func UpForTest(t testing.TB, options Options) *Env {
	t.Helper()
	if options.Dir == "" {
		options.Dir = t.TempDir()
	}
	options.DiesWithParent, options.forTest = true, true
	if options.Progress == nil {
		options.Progress = testLogWriter{t}
	}
	var err error
	options.Clouddriver, err = resolveRelease(t.Context(), options.Clouddriver, options.Progress)
	SkipIfMissing(t, "an environment", err)
	env, err := Up(t.Context(), options)
	SkipIfMissing(t, "an environment", err)
	t.Cleanup(func() {
		if t.Failed() {
			env.showLogs(t)
		}
		if err := stopAll(context.Background(), env.dir, gracePeriodFor(options)); err != nil {
			t.Error(err)
		}
	})
	return env
}

// graceOf is how long the parts of a test's environment have to end. Nobody needs what they leave, and they would wait
// for each other; but a container ends only when its client is asked to.
func gracePeriodFor(options Options) time.Duration {
	if options.VaultContainer || options.Cluster == DockerCluster {
		return shutdownGracePeriod
	}
	return 0
}

// showLogs shows the ends of the logs of what the project itself wrote, and of Clouddriver's.
func (e *Env) showLogs(t testing.TB) {
	t.Helper()
	var logs []string
	for _, bridge := range e.Bridges {
		logs = append(logs, bridge.Log)
	}
	for _, agent := range e.Agents {
		logs = append(logs, agent.Log)
	}
	for _, clouddriver := range e.Clouddrivers {
		logs = append(logs, clouddriver.Log)
	}
	if e.Orca != nil {
		logs = append(logs, e.Orca.Log)
	}
	if e.Gate != nil {
		logs = append(logs, e.Gate.Log)
	}
	for _, log := range logs {
		t.Logf("end of %s:\n%s", log, tailLog(log))
	}
}

// testLog writes to a test's log.
type testLogWriter struct{ t testing.TB }

func (l testLogWriter) Write(text []byte) (int, error) {
	l.t.Log(strings.TrimRight(string(text), "\n"))
	return len(text), nil
}
