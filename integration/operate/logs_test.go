package operate_test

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

var heldBack = regexp.MustCompile(`(?m)^.*msg="cannot store resource".* held_back=[0-9]+.*$`)

// logs looks at what the agents logged: many lines about one account were held back and counted, and the level changes
// while an agent runs.
func (s *site) logs() {
	s.t.Helper()
	s.changesLevel(0, s.Clusters[0].Account, "log level changed by SIGUSR1",
		func(string) { must.NoError(s.t, syscall.Kill(s.Agents[0].PID, syscall.SIGUSR1)) })
	s.changesLevel(1, filed, "configuration applied", func(level string) {
		s.changeAgent(func(config map[string]any) { section(config, "logging")["level"] = level })
	})
	// The first agent's account was crowded; what was held back is told with a later line.
	if line := heldBack.FindString(s.logged(0)); line == "" {
		s.t.Errorf("of %d rejections none was held back", strings.Count(s.logged(0), `msg="cannot store resource"`))
	} else {
		s.t.Log(line)
	}
}

// changesLevel has an agent log as if for a search, and as before. That an account's rows agree again is said at that
// level alone.
func (s *site) changesLevel(agent int, account, done string, change func(level string)) {
	s.t.Helper()
	ctx := must.Context(s.t, patience)
	count := func(part string) int { return strings.Count(s.logged(agent), part) }
	changed := func(level string) {
		before := count(done)
		change(level)
		must.NoError(s.t, testenv.Wait(ctx, func(context.Context) error {
			if count(done) == before {
				return fmt.Errorf("no line says %q", done)
			}
			return nil
		}))
	}
	silent := func(when string) {
		before := count("level=DEBUG")
		for range 3 {
			s.compared(ctx, account)
		}
		if n := count("level=DEBUG") - before; n > 0 {
			s.t.Errorf("%s agent %d logs %d debug lines", when, agent, n)
		}
	}
	silent("before somebody asks,")
	before := count("level=DEBUG")
	changed("debug")
	must.NoError(s.t, testenv.Wait(ctx, func(ctx context.Context) error {
		s.compared(ctx, account)
		if count("level=DEBUG") == before {
			return errors.New("the agent logs no more than before")
		}
		return nil
	}))
	changed("info")
	silent("afterwards")
}

// compared deletes a row of an account by hand, and waits until it is back.
func (s *site) compared(ctx context.Context, account string) {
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
		if now := rows(); now < before {
			return fmt.Errorf("%d of %d rows", now, before)
		}
		return nil
	}))
}

func (s *site) logged(agent int) string {
	s.t.Helper()
	content, err := os.ReadFile(s.Agents[agent].Log)
	must.NoError(s.t, err)
	return string(content)
}
