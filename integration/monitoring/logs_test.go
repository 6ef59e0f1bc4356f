package monitoring_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"syscall"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

var suppressedLine = regexp.MustCompile(`(?m)^.*msg="cannot store resource".* held_back=[0-9]+.*$`)

// checkAgentLogs checks that repeated lines about one account are suppressed and counted, and that the log level
// changes at run time.
func (s *fixture) checkAgentLogs() {
	s.t.Helper()
	s.expectLevelChange(0, s.Clusters[0].Account, "log level changed by SIGUSR1",
		func(string) { must.NoError(s.t, syscall.Kill(s.Agents[0].PID, syscall.SIGUSR1)) })
	s.expectLevelChange(1, fileAccount, "configuration applied", func(level string) {
		s.updateAgentConfig(func(config map[string]any) { section(config, "logging")["level"] = level })
	})
	// The first agent's account had too many applications. A later line reports the number of suppressed lines.
	if line := suppressedLine.FindString(s.agentLog(0)); line == "" {
		s.t.Errorf("of %d rejections none was held back", strings.Count(s.agentLog(0), `msg="cannot store resource"`))
	} else {
		s.t.Log(line)
	}
}

// expectLevelChange switches an agent to debug logging and back. A successful resync is logged only at debug level.
func (s *fixture) expectLevelChange(agent int, account, confirmation string, change func(level string)) {
	s.t.Helper()
	ctx := must.Context(s.t, waitTimeout)
	count := func(part string) int { return strings.Count(s.agentLog(agent), part) }
	setLevel := func(level string) {
		before := count(confirmation)
		change(level)
		must.NoError(s.t, testenv.Wait(ctx, func(context.Context) error {
			if count(confirmation) == before {
				return fmt.Errorf("no line says %q", confirmation)
			}
			return nil
		}))
	}
	expectNoDebug := func(when string) {
		before := count("level=DEBUG")
		for range 3 {
			s.forceResync(ctx, account)
		}
		if n := count("level=DEBUG") - before; n > 0 {
			s.t.Errorf("%s agent %d logs %d debug lines", when, agent, n)
		}
	}
	expectNoDebug("before somebody asks,")
	before := count("level=DEBUG")
	setLevel("debug")
	must.NoError(s.t, testenv.Wait(ctx, func(ctx context.Context) error {
		s.forceResync(ctx, account)
		if count("level=DEBUG") == before {
			return errors.New("the agent logs no more than before")
		}
		return nil
	}))
	setLevel("info")
	expectNoDebug("afterwards")
}

// forceResync deletes a row of an account and waits until the row is restored.
func (s *fixture) forceResync(ctx context.Context, account string) {
	s.t.Helper()
	db, agent := s.database(), account+"/%"
	rows := func() (n int) {
		must.NoError(s.t, db.QueryRowContext(ctx, "SELECT COUNT(*) FROM cats_v1_service WHERE agent LIKE ?", agent).Scan(&n))
		return n
	}
	before := rows()
	_, err := db.ExecContext(ctx, "DELETE FROM cats_v1_service WHERE agent LIKE ? LIMIT 1", agent)
	must.NoError(s.t, err)
	must.NoError(s.t, testenv.Wait(ctx, func(context.Context) error {
		if got := rows(); got < before {
			return fmt.Errorf("%d of %d rows", got, before)
		}
		return nil
	}))
}

func (s *fixture) agentLog(agent int) string {
	s.t.Helper()
	content, err := os.ReadFile(s.Agents[agent].Log)
	must.NoError(s.t, err)
	return string(content)
}
