package install

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/install/halfiles"
	"github.com/fairlead/fairlead/bridge/internal/install/render"
	"github.com/fairlead/fairlead/bridge/internal/install/report"
	"github.com/fairlead/fairlead/bridge/internal/install/spinnaker"
	"github.com/fairlead/fairlead/internal/textfile"
)

// RemoveFromHalyard removes Fairlead from the current deployment in Halyard's directory. The report lists the files
// that changed. backup is the directory with their previous content, or "" if none changed.
func RemoveFromHalyard(directory string) (result *report.Report, backup string, err error) {
	hal, err := spinnaker.ReadHalyardDirectory(directory)
	if err != nil {
		return nil, "", err
	}
	files, err := halfiles.Revert(hal)
	if err != nil {
		return nil, "", err
	}
	result = &report.Report{Files: slices.Sorted(maps.Keys(files))}
	backup, err = replaceFiles(directory, files)
	return result, backup, err
}

// replaceFiles writes files to Halyard's directory, and deletes those without content. It first copies the existing
// files to a backup directory, and restores them if a write fails.
func replaceFiles(directory string, files map[string][]byte) (backup string, err error) {
	previous := map[string][]byte{}
	for name, content := range files {
		existing, err := textfile.ReadBytes(filepath.Join(directory, name))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return "", err
		}
		if !bytes.Equal(existing, content) {
			previous[name] = existing
		}
	}
	if len(previous) == 0 {
		return "", nil
	}
	// The backup is outside the directory, because Halyard's daemon can run as another user, and "hal backup create"
	// reads every file.
	if backup, err = os.MkdirTemp("", "fairlead-halyard-backup-"); err != nil {
		return "", err
	}
	for name, content := range previous {
		if content == nil {
			continue
		}
		if err := writeFile(&render.File{RawContent: content}, filepath.Join(backup, name)); err != nil {
			return "", err
		}
	}
	names := slices.Sorted(maps.Keys(previous))
	for i, name := range names {
		if err := replaceFile(filepath.Join(directory, name), files[name]); err != nil {
			for _, name := range names[:i+1] {
				err = errors.Join(err, replaceFile(filepath.Join(directory, name), previous[name]))
			}
			return "", fmt.Errorf("cannot change Halyard's files: %w; run the command as their owner (the previous "+
				"files are also in %s)", err, backup)
		}
	}
	return backup, nil
}

// replaceFile writes in place, which keeps the file's owner, mode and links. New files have no secrets.
func replaceFile(file string, content []byte) error {
	if content != nil {
		return writeFile(&render.File{RawContent: content}, file)
	}
	if err := os.Remove(file); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
