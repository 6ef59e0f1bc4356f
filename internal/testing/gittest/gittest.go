// Package gittest creates Git repositories for tests.
package gittest

import (
	"os"
	"os/exec"
	"testing"
	"time"
)

// CommitTime is the time of every commit, so that the same files always result in the same commit.
var CommitTime = time.Date(2026, time.March, 4, 23, 30, 0, 0, time.UTC)

// CommitAll commits all files in dir, after creating a repository there if necessary.
func CommitAll(t testing.TB, dir string) {
	t.Helper()
	Run(t, dir, "init")
	Run(t, dir, "add", "--all")
	Run(t, dir, "commit", "--quiet", "--message=Test")
}

// Run runs a Git command in dir, without the user's configuration.
func Run(t testing.TB, dir string, args ...string) {
	t.Helper()
	command := exec.CommandContext(t.Context(), "git", args...)
	command.Dir, command.Env = dir, append(os.Environ(), "GIT_CONFIG_GLOBAL="+os.DevNull, "GIT_CONFIG_NOSYSTEM=1")
	for _, role := range []string{"GIT_AUTHOR", "GIT_COMMITTER"} {
		command.Env = append(command.Env, role+"_NAME=Test", role+"_EMAIL=test@example.com",
			role+"_DATE="+CommitTime.Format(time.RFC3339))
	}
	if out, err := command.CombinedOutput(); err != nil {
		t.Fatalf("git %s: %v: %s", args[0], err, out)
	}
}
