// Package source identifies the commit that a release is built from, and copies its files. A release is built from the
// copy, so that ignored files and edits during the build cannot become part of it.
package source

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/fairlead/fairlead/images/internal/command"
)

// maxListedChanges limits the file names in the error about uncommitted changes.
const maxListedChanges = 3

// Tree is a Git working tree.
type Tree struct {
	Dir    string
	Commit string
	// Time is the time of the commit. Every timestamp in a release has this value.
	Time time.Time
	// Changes lists the modified and untracked files.
	Changes []string

	pathspec []string
}

// Inspect describes the working tree at dir. It disregards the output directories, which may be inside the tree.
func Inspect(ctx context.Context, dir string, outputs ...string) (*Tree, error) {
	t := &Tree{Dir: dir, pathspec: []string{"--", "."}}
	for _, output := range outputs {
		if relative, err := filepath.Rel(dir, output); err == nil && filepath.IsLocal(relative) {
			t.pathspec = append(t.pathspec, ":(exclude,literal)"+relative)
		}
	}
	head, err := t.git(ctx, "log", "-1", "--no-show-signature", "--format=%H %ct")
	if err != nil {
		return nil, fmt.Errorf("cannot read the current commit; build from a Git clone: %w", err)
	}
	commit, timestamp, _ := strings.Cut(strings.TrimSpace(head), " ")
	seconds, err := strconv.ParseInt(timestamp, 10, 64)
	if err != nil {
		return nil, fmt.Errorf("read the time of commit %s: %w", commit, err)
	}
	t.Commit, t.Time = commit, time.Unix(seconds, 0).UTC()
	status, err := t.list(ctx, "status", "--porcelain", "--no-renames", "--untracked-files=all")
	for _, line := range status {
		t.Changes = append(t.Changes, line[len("XY "):])
	}
	return t, err
}

// IsDirty reports whether the tree differs from its commit.
func (t *Tree) IsDirty() bool { return len(t.Changes) > 0 }

// Revision returns the commit, with the suffix -dirty if the tree differs from it.
func (t *Tree) Revision() string {
	if t.IsDirty() {
		return t.Commit + "-dirty"
	}
	return t.Commit
}

// RequireClean returns an error if the tree differs from its commit.
func (t *Tree) RequireClean() error {
	if !t.IsDirty() {
		return nil
	}
	names := strings.Join(t.Changes[:min(len(t.Changes), maxListedChanges)], ", ")
	if more := len(t.Changes) - maxListedChanges; more > 0 {
		names += fmt.Sprintf(" and %d more", more)
	}
	return fmt.Errorf("the working tree has uncommitted changes (%s); commit or stash them, "+
		"or add ALLOW_DIRTY=1 for a development build", names)
}

// CopyTo copies the files that Git does not ignore to dir.
func (t *Tree) CopyTo(ctx context.Context, dir string) error {
	names, err := t.list(ctx, "ls-files", "--cached", "--others", "--exclude-standard")
	if err != nil {
		return err
	}
	for _, name := range names {
		content, err := os.ReadFile(filepath.Join(t.Dir, name))
		if errors.Is(err, fs.ErrNotExist) && t.IsDirty() {
			continue // The file was deleted, but the deletion is not staged.
		}
		if err != nil {
			return err
		}
		target := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(target), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(target, content, 0o644); err != nil {
			return err
		}
	}
	return nil
}

// list runs a Git command that prints one entry for each file.
func (t *Tree) list(ctx context.Context, args ...string) ([]string, error) {
	out, err := t.git(ctx, append(append(args, "-z"), t.pathspec...)...)
	return strings.FieldsFunc(out, func(r rune) bool { return r == 0 }), err
}

func (t *Tree) git(ctx context.Context, args ...string) (string, error) {
	return command.Run(ctx, command.Options{Dir: t.Dir, Env: []string{"GIT_OPTIONAL_LOCKS=0"}}, "git", args...)
}
