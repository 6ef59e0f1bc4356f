package testenv

import (
	"context"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/testenv/internal/process"
)

// UpForTest starts an environment that stops at the end of the test, or when the test process exits for any reason. If
// the test fails, it prints the last lines of each log. It skips the test if a dependency is missing.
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
		if err := env.Down(context.Background()); err != nil {
			t.Error(err)
		}
	})
	return env
}

// showLogs prints the last lines of the logs of Fairlead's programs and the Spinnaker services.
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
	for _, name := range serviceNames() {
		if service := e.service(name); service != nil {
			logs = append(logs, service.Log)
		}
	}
	for _, log := range logs {
		t.Logf("end of %s:\n%s", log, process.TailLog(log))
	}
}

// testLogWriter writes to a test's log.
type testLogWriter struct{ t testing.TB }

func (l testLogWriter) Write(text []byte) (int, error) {
	l.t.Log(strings.TrimRight(string(text), "\n"))
	return len(text), nil
}
