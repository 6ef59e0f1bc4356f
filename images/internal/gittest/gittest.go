// Package gittest creates Git repositories for tests.
package gittest

import (
	"os"
	"testing"
	"time"

	"github.com/fairlead/fairlead/images/internal/command"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// CommitTime is the time of every commit, so that the same files always result in the same commit.
var CommitTime = time.Date(2026, time.March, 4, 23, 30, 0, 0, time.UTC)

// CommitAll commits all files in dir, after creating a repository there if necessary.
func CommitAll(t testing.TB, dir string) {
	t.Helper()
	env := []string{"GIT_CONFIG_GLOBAL=" + os.DevNull, "GIT_CONFIG_NOSYSTEM=1"}
	for _, role := range []string{"GIT_AUTHOR", "GIT_COMMITTER"} {
		env = append(env, role+"_NAME=Test", role+"_EMAIL=test@example.com",
			role+"_DATE="+CommitTime.Format(time.RFC3339))
	}
	for _, args := range [][]string{{"init"}, {"add", "--all"}, {"commit", "--quiet", "--message=Test"}} {
		_, err := command.Run(t.Context(), command.Options{Dir: dir, Env: env}, "git", args...)
		must.NoError(t, err)
	}
}
