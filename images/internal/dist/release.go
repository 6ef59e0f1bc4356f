// Package dist builds the release directory and reads it back.
//
// The directory is either complete or unchanged: a build writes next to it and renames the result. Its bytes depend
// only on the commit and its tag, the platforms, and the versions of Go and the JDK.
package dist

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/images/internal/archive"
	"github.com/fairlead/fairlead/internal/release"
	"github.com/fairlead/fairlead/internal/release/source"
)

const (
	metadataFile  = "release.json"
	checksumsFile = "checksums.txt"
)

// Release is a release directory. Its JSON form is release.json.
type Release struct {
	Dir    string `json:"-"`
	Module string `json:"module"`
	// Version is the tag of the images. Build is the version that the programs report.
	Version   string        `json:"version"`
	Build     release.Build `json:"build"`
	Revision  string        `json:"revision"`
	Created   time.Time     `json:"created"`
	GoVersion string        `json:"goVersion"`
	Platforms []Platform    `json:"platforms"`
}

func readMetadata(dir string) (*Release, error) {
	content, err := os.ReadFile(filepath.Join(dir, metadataFile))
	if err != nil {
		return nil, err
	}
	r := &Release{Dir: dir}
	if err := json.Unmarshal(content, r); err != nil {
		return nil, fmt.Errorf("read %s: %w", metadataFile, err)
	}
	if r.Module != module {
		return nil, fmt.Errorf("%s does not describe a Fairlead release", metadataFile)
	}
	return r, nil
}

// OpenCurrent returns the release in dir if Build would produce it again. Otherwise the error is the reason to rebuild.
func OpenCurrent(dir string, tree *source.Tree, platforms []Platform) (*Release, error) {
	r, err := readMetadata(dir)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, errors.New("no release has been built")
	case err != nil:
		return nil, err
	case tree.IsDirty():
		return nil, errors.New("the working tree has uncommitted changes")
	case r.Revision != tree.Revision():
		return nil, fmt.Errorf("it was built from %s", r.Revision)
	case r.Build != tree.Build(): // The commit has gained or lost its tag.
		return nil, fmt.Errorf("it was built as version %s", r.Version)
	case !slices.Equal(r.Platforms, platforms):
		return nil, fmt.Errorf("it was built for %s", r.Platforms)
	}
	return r, verifyChecksums(dir)
}

// ImageDir returns the OCI layout of an image.
func (r *Release) ImageDir(name string) string { return filepath.Join(r.Dir, "images", name) }

// writeChecksums lists all files of dir in the format of sha256sum, and makes their modes independent of the umask.
func writeChecksums(dir string) error {
	var list []byte
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		path := filepath.Join(dir, name)
		if entry.IsDir() {
			return os.Chmod(path, archive.Executable)
		}
		content, err := os.ReadFile(path)
		list = fmt.Appendf(list, "%x  %s\n", sha256.Sum256(content), name)
		return errors.Join(err, os.Chmod(path, archive.Regular))
	})
	if err != nil {
		return err
	}
	path := filepath.Join(dir, checksumsFile)
	return errors.Join(os.WriteFile(path, list, archive.Regular), os.Chmod(path, archive.Regular))
}

func verifyChecksums(dir string) error {
	list, err := os.ReadFile(filepath.Join(dir, checksumsFile))
	if err != nil {
		return err
	}
	if len(list) == 0 {
		return errors.New(checksumsFile + " is empty")
	}
	for line := range strings.Lines(string(list)) {
		want, name, _ := strings.Cut(strings.TrimSpace(line), "  ")
		content, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			return err
		}
		if fmt.Sprintf("%x", sha256.Sum256(content)) != want {
			return fmt.Errorf("%s does not match its checksum", name)
		}
	}
	return nil
}
