package build

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// unusedRetention is how long an unused version of an entry is kept. Such versions are pruned when a new one is
// created.
const unusedRetention = 14 * 24 * time.Hour

// Cache builds each artifact once and stores it on disk.
type Cache struct {
	// Root is the root directory of the repository.
	Root string
	// Dir is the cache directory.
	Dir string
	// Scope limits what the cache provides.
	Scope Scope
	// OnProgress, if set, receives progress messages for slow steps.
	OnProgress func(text string)

	// goEnv has the environment variables that the sources of an earlier release need.
	goEnv []string
}

// Open finds the repository and the cache.
func Open() (*Cache, error) {
	root, err := Root()
	if err != nil {
		return nil, err
	}
	dir := os.Getenv("FAIRLEAD_CACHE")
	if dir == "" {
		user, err := os.UserCacheDir()
		if err != nil {
			// HOME is not set under some service managers.
			user = filepath.Join(os.TempDir(), fmt.Sprintf("cache-%d", os.Getuid()))
		}
		dir = filepath.Join(user, "fairlead")
	}
	if dir, err = filepath.Abs(dir); err != nil {
		return nil, err
	}
	scope, err := currentScope()
	if err != nil {
		return nil, err
	}
	return &Cache{Root: root, Dir: dir, Scope: scope}, os.MkdirAll(dir, 0o755)
}

// Root returns the repository root. It searches upward from the working directory, and then from the executable
// (bin/testenv).
func Root() (string, error) {
	var starts []string
	if directory, err := os.Getwd(); err == nil {
		starts = append(starts, directory)
	}
	if program, err := os.Executable(); err == nil {
		starts = append(starts, filepath.Dir(program))
	}
	for _, start := range starts {
		for directory := start; ; directory = filepath.Dir(directory) {
			content, err := os.ReadFile(filepath.Join(directory, "go.mod"))
			if err == nil && strings.HasPrefix(string(content), "module github.com/fairlead/fairlead\n") {
				return directory, nil
			}
			if directory == filepath.Dir(directory) {
				break
			}
		}
	}
	return "", errors.New(
		"cannot find the Fairlead repository; run this command from a clone")
}

func (c *Cache) reportProgress(format string, arguments ...any) {
	if c.OnProgress != nil {
		c.OnProgress(fmt.Sprintf(format, arguments...))
	}
}

// partSuffix marks an entry that is still being created.
const partSuffix = ".part"

// Once returns the path of the entry with the given name and key, where key is a digest of the entry's inputs. If the
// entry does not exist, Once calls create with a temporary path while it holds a cross-process lock.
func (c *Cache) Once(ctx context.Context, name, key string, create func(path string) error) (string, error) {
	if err := c.Scope.RequireSetup(name); err != nil {
		return "", err
	}
	return c.Derive(ctx, name, key, create)
}

// Derive is like Once, for an entry that an installed program creates within seconds. Every scope allows it.
func (c *Cache) Derive(ctx context.Context, name, key string, create func(path string) error) (string, error) {
	directory := filepath.Join(c.Dir, name)
	path := filepath.Join(directory, key)
	if touch(path) {
		return path, nil
	}
	if err := os.MkdirAll(directory, 0o755); err != nil {
		return "", err
	}
	unlock, err := c.lock(ctx, name)
	if err != nil {
		return "", err
	}
	defer unlock()
	if touch(path) {
		return path, nil
	}
	part := path + partSuffix
	if err := os.RemoveAll(part); err != nil {
		return "", err
	}
	if err := create(part); err != nil {
		_ = os.RemoveAll(part)
		return "", err
	}
	if err := os.Rename(part, path); err != nil {
		return "", err
	}
	return path, prune(directory, path)
}

// Lookup returns the path of an entry that Once has created, or "" if there is none.
func (c *Cache) Lookup(name, key string) string {
	if path := filepath.Join(c.Dir, name, key); touch(path) {
		return path
	}
	return ""
}

// touch marks path as used and reports whether it exists.
func touch(path string) bool {
	now := time.Now()
	return os.Chtimes(path, now, now) == nil
}

// prune removes the entries in directory that have not been used for unusedRetention, except keep.
func prune(directory, keep string) error {
	entries, err := os.ReadDir(directory)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		path := filepath.Join(directory, entry.Name())
		info, err := entry.Info()
		if err != nil || path == keep || time.Since(info.ModTime()) < unusedRetention {
			continue
		}
		if err := os.RemoveAll(path); err != nil {
			return err
		}
	}
	return nil
}

// lock acquires the named file lock. It reports progress if it has to wait for another process.
func (c *Cache) lock(ctx context.Context, name string) (unlock func(), err error) {
	file, err := os.OpenFile(filepath.Join(c.Dir, name+".lock"), os.O_CREATE|os.O_RDWR, 0o644)
	if err != nil {
		return nil, err
	}
	ticker := time.NewTicker(100 * time.Millisecond)
	defer ticker.Stop()
	for reported := false; ; {
		err := syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
		if err == nil {
			return func() { _ = file.Close() }, nil
		}
		if !errors.Is(err, syscall.EWOULDBLOCK) && !errors.Is(err, syscall.EINTR) {
			_ = file.Close()
			return nil, fmt.Errorf("lock %s: %w", file.Name(), err)
		}
		if !reported {
			c.reportProgress("waiting for another process to build %s", name)
			reported = true
		}
		select {
		case <-ctx.Done():
			_ = file.Close()
			return nil, ctx.Err()
		case <-ticker.C:
		}
	}
}

// Digest returns a short digest of words and of all files at or below paths. It ignores Go tests and the testdata and
// target directories.
func Digest(paths []string, words ...string) (string, error) {
	sum := sha256.New()
	for _, word := range words {
		_, _ = fmt.Fprintf(sum, "%q\n", word)
	}
	for _, path := range paths {
		err := filepath.WalkDir(path, func(file string, entry fs.DirEntry, err error) error {
			switch {
			case err != nil:
				return err
			case entry.IsDir() && (entry.Name() == "testdata" || entry.Name() == "target"):
				return filepath.SkipDir
			case entry.IsDir(), !entry.Type().IsRegular(), strings.HasSuffix(file, "_test.go"):
				return nil
			}
			relative, _ := filepath.Rel(path, file)
			_, _ = fmt.Fprintf(sum, "%q\n", relative)
			content, err := os.Open(file)
			if err != nil {
				return err
			}
			defer func() { _ = content.Close() }()
			_, err = io.Copy(sum, content)
			return err
		})
		if err != nil {
			return "", err
		}
	}
	return hex.EncodeToString(sum.Sum(nil))[:20], nil
}
