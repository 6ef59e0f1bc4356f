// Package source identifies the commit that a build comes from, and copies its files. A release is built from the
// copy, so that ignored files and edits during the build cannot become part of it.
package source

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/fairlead/fairlead/internal/release"
)

const (
	// maxListedChanges limits the file names in the error about uncommitted changes.
	maxListedChanges = 3
	// changeDigestBytes keeps the version of a dirty tree short enough for a Kubernetes label.
	changeDigestBytes = 4
)

// Tree is a Git working tree.
type Tree struct {
	Dir    string
	Commit string
	// Time is the time of the commit. Every timestamp in a release has this value.
	Time time.Time
	// Changes lists the modified and untracked files.
	Changes []string

	isTagged     bool
	changeDigest string
	pathspec     []string
}

// FindBuild returns the version of a build from dir. Outside a Git clone, as in a source archive, it returns the
// version of this program, which must have been built from dir.
func FindBuild(ctx context.Context, dir string) (release.Build, error) {
	tree, err := Inspect(ctx, dir)
	if err == nil {
		return tree.Build(), nil
	}
	if _, statErr := os.Stat(filepath.Join(dir, ".git")); errors.Is(statErr, fs.ErrNotExist) {
		return release.Current(), nil
	}
	return "", err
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
	if err == nil { // A source archive may have been unpacked inside another repository.
		_, err = t.git(ctx, "rev-parse", "--verify", "HEAD:./")
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read the current commit; build from a Git clone: %w", err)
	}
	commit, timestamp, _ := strings.Cut(strings.TrimSpace(head), " ")
	seconds, err := strconv.ParseInt(timestamp, 10, 64)
	if err != nil {
		return nil, fmt.Errorf("read the time of commit %s: %w", commit, err)
	}
	t.Commit, t.Time = commit, time.Unix(seconds, 0).UTC()
	tag, err := t.git(ctx, "tag", "--list", "--points-at", t.Commit, release.GitTag)
	if err != nil {
		return nil, err
	}
	t.isTagged = tag != ""
	prefix, err := t.git(ctx, "rev-parse", "--show-prefix")
	if err != nil {
		return nil, err
	}
	status, err := t.list(ctx, "status", "--porcelain", "--no-renames", "--untracked-files=all")
	for _, line := range status {
		// Unlike other commands, git status prints names relative to the root of the repository.
		t.Changes = append(t.Changes, strings.TrimPrefix(line[len("XY "):], strings.TrimSpace(prefix)))
	}
	t.changeDigest = t.digestChanges()
	return t, err
}

// digestChanges returns a digest of the names and contents of the changed files.
func (t *Tree) digestChanges() string {
	sum := sha256.New()
	for _, name := range t.Changes {
		content, err := os.ReadFile(filepath.Join(t.Dir, name))
		_, _ = fmt.Fprintf(sum, "%q %t %x\n", name, err == nil, sha256.Sum256(content)) // A deleted file is unreadable.
	}
	return fmt.Sprintf("%x", sum.Sum(nil)[:changeDigestBytes])
}

// Build returns the version of a build from the tree.
func (t *Tree) Build() release.Build {
	return release.Origin{
		Commit: t.Commit, Time: t.Time, IsTagged: t.isTagged, IsDirty: t.IsDirty(), ChangeDigest: t.changeDigest,
	}.Build()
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
		from := filepath.Join(t.Dir, name)
		_, err := os.Stat(from)
		if isUnstagedDeletion := errors.Is(err, fs.ErrNotExist) && t.IsDirty(); isUnstagedDeletion {
			continue
		}
		if err := copyFile(from, filepath.Join(dir, name)); err != nil {
			return err
		}
	}
	return nil
}

// copyFile keeps only the part of the mode that Git records: whether the owner can execute the file.
func copyFile(from, to string) error {
	info, err := os.Stat(from)
	if err != nil {
		return err
	}
	mode := fs.FileMode(0o644)
	if isExecutable := info.Mode()&0o100 != 0; isExecutable {
		mode = 0o755
	}
	content, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
		return err
	}
	return os.WriteFile(to, content, mode)
}

// list runs a Git command that prints one entry for each file.
func (t *Tree) list(ctx context.Context, args ...string) ([]string, error) {
	out, err := t.git(ctx, append(append(args, "-z"), t.pathspec...)...)
	return strings.FieldsFunc(out, func(r rune) bool { return r == 0 }), err
}

func (t *Tree) git(ctx context.Context, args ...string) (string, error) {
	var stderr bytes.Buffer
	command := exec.CommandContext(ctx, "git", args...)
	command.Dir, command.Env, command.Stderr = t.Dir, append(os.Environ(), "GIT_OPTIONAL_LOCKS=0"), &stderr
	out, err := command.Output()
	if err != nil {
		return "", fmt.Errorf("git: %w: %s", err, bytes.TrimSpace(stderr.Bytes()))
	}
	return string(out), nil
}
