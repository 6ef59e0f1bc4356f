package build

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// ErrNoHistory means that the clone does not contain the commit of a release.
var ErrNoHistory = errors.New("this clone has no history")

// Released returns a Cache that builds the sources at the given commit into the same cache directory.
func (c *Cache) Released(ctx context.Context, commit string) (*Cache, error) {
	if err := c.Scope.RequireFull("earlier releases"); err != nil {
		return nil, err
	}
	sources, err := c.Once(ctx, "released", commit, func(path string) error {
		if err := exec.CommandContext(ctx, "git", "-C", c.Root, "cat-file",
			"-e", commit+"^{commit}").Run(); err != nil {
			return fmt.Errorf("%w: commit %s of a release is not there", ErrNoHistory, commit)
		}
		if err := os.Mkdir(path, 0o755); err != nil {
			return err
		}
		archive := exec.CommandContext(ctx, "git", "-C", c.Root, "archive", commit)
		unpack := exec.CommandContext(ctx, "tar", "-x", "-C", path)
		var err error
		if unpack.Stdin, err = archive.StdoutPipe(); err != nil {
			return err
		}
		var stderr strings.Builder
		archive.Stderr, unpack.Stderr = &stderr, &stderr
		if err := archive.Start(); err != nil {
			return err
		}
		if err := errors.Join(unpack.Run(), archive.Wait()); err != nil {
			return fmt.Errorf("%w: %s", err, stderr.String())
		}
		return nil
	})
	if err != nil {
		return nil, err
	}

	goEnv, err := releaseGoEnv(sources)
	return &Cache{Root: sources, Dir: c.Dir, OnProgress: c.OnProgress, goEnv: goEnv}, err
}

// releaseGoEnv returns the environment variables that build a release. The libraries of the releases for Go 1.26 do not
// compile with a later Go, so the go command downloads that toolchain as a module.
func releaseGoEnv(sources string) ([]string, error) {
	module, err := os.ReadFile(filepath.Join(sources, "go.mod"))
	if err != nil {
		return nil, err
	}
	if strings.Contains(string(module), "\ngo 1.26") {
		return []string{"GOTOOLCHAIN=go1.26.7"}, nil
	}
	return nil, nil
}
