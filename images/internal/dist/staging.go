package dist

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// StagingDir returns the directory in which the release for dir is built. It is next to dir, so that the finished
// release can be renamed. Its name is fixed, so that a build removes what a killed build has left.
func StagingDir(dir string) string {
	return filepath.Join(filepath.Dir(dir), "."+filepath.Base(dir)+".partial")
}

// CheckReplaceable returns an error unless dir is missing, empty or a release.
func CheckReplaceable(dir string) error {
	entries, err := os.ReadDir(dir)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return fmt.Errorf("invalid DIST: %w; choose a new or empty directory", err)
	case len(entries) == 0:
		return nil
	}
	if _, err := readMetadata(dir); err != nil {
		return fmt.Errorf("%s is not empty and does not contain a Fairlead release; remove it, "+
			"or set DIST to a new or empty directory", dir)
	}
	return nil
}

// staging is a locked directory for one build.
type staging struct {
	dir, target string
	lock        *os.File
}

func newStaging(target string) (*staging, error) {
	s := &staging{dir: StagingDir(target), target: target}
	err := os.MkdirAll(s.dir, 0o755)
	if err == nil {
		s.lock, err = os.Open(s.dir)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot write next to %s: %w; set DIST to a writable location", target, err)
	}
	if err := syscall.Flock(int(s.lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		_ = s.lock.Close()
		if errors.Is(err, syscall.EWOULDBLOCK) {
			return nil, fmt.Errorf("another build is writing %s; wait for it, or set DIST to another directory", target)
		}
		return nil, fmt.Errorf("lock %s: %w", s.dir, err)
	}
	leftovers, err := os.ReadDir(s.dir)
	for _, entry := range leftovers {
		err = errors.Join(err, os.RemoveAll(filepath.Join(s.dir, entry.Name())))
	}
	if err = errors.Join(err, os.Mkdir(s.output(), 0o755)); err != nil {
		return nil, errors.Join(err, s.remove())
	}
	return s, nil
}

// output returns the directory that becomes the target.
func (s *staging) output() string { return filepath.Join(s.dir, "output") }

// commit replaces the target with the output.
func (s *staging) commit() error {
	if err := CheckReplaceable(s.target); err != nil {
		return err
	}
	previous := filepath.Join(s.dir, "previous")
	if err := os.Rename(s.target, previous); errors.Is(err, fs.ErrNotExist) {
		return os.Rename(s.output(), s.target)
	} else if err != nil {
		return fmt.Errorf("cannot replace %s: %w; if it is a mount point, set DIST to a directory in it", s.target, err)
	}
	if err := os.Rename(s.output(), s.target); err != nil {
		return errors.Join(err, os.Rename(previous, s.target))
	}
	return nil
}

func (s *staging) remove() error { return errors.Join(os.RemoveAll(s.dir), s.lock.Close()) }
