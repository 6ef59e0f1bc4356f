package install

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/install/detect"
	"github.com/fairlead/fairlead/bridge/internal/install/render"
	"github.com/fairlead/fairlead/bridge/internal/install/report"
	"github.com/fairlead/fairlead/bridge/internal/install/spinnaker"
)

// stagingPrefix starts the name of the directory that holds the output until it is complete.
const stagingPrefix = ".fairlead-install-"

// writeFiles writes the files to a staging directory, calls verify on it, and then moves the files to directory. The
// staging directory has the same parent as directory, so relative paths to the base work from both. previous is the
// record of the output that directory already has, or nil.
func writeFiles(files render.FileSet, directory string, previous *detect.Record,
	verify func(staged string) error) (err error) {
	if directory, err = detect.ResolvePath(directory); err != nil {
		return err
	}
	var missing []string
	for parent := filepath.Dir(directory); parent != filepath.Dir(parent); parent = filepath.Dir(parent) {
		if _, err := os.Stat(parent); errors.Is(err, fs.ErrNotExist) {
			missing = append(missing, parent)
		}
	}
	defer func() {
		for i := 0; err != nil && i < len(missing); i++ {
			_ = os.Remove(missing[i]) // Remove the parent directories that this call created, as a best effort.
		}
	}()
	if err := os.MkdirAll(filepath.Dir(directory), 0o755); err != nil {
		return writeError(directory, err)
	}
	staged, err := os.MkdirTemp(filepath.Dir(directory), stagingPrefix)
	if err != nil {
		return writeError(directory, err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(staged)) }()
	// In sorted order, .gitignore precedes the secrets, so Git ignores them even if the process is killed.
	for _, name := range files.Names() {
		if err := writeFile(files[name], filepath.Join(staged, filepath.FromSlash(name))); err != nil {
			return writeError(directory, err)
		}
	}
	if err := verify(staged); err != nil {
		return err
	}
	if previous != nil {
		return replaceOutput(files, staged, directory, previous)
	}
	if err := moveIntoPlace(staged, directory); err != nil {
		return writeError(directory, err)
	}
	return nil
}

// warnAboutStagingDirs warns about the staging directories of killed runs. It does not delete them, because a
// concurrent run may own one.
func warnAboutStagingDirs(outputDir string, result *report.Report) {
	directory, err := detect.ResolvePath(outputDir)
	if err != nil {
		return
	}
	parent := filepath.Dir(directory)
	entries, _ := os.ReadDir(parent) // The output is complete, so an unreadable parent is not an error.
	for _, entry := range entries {
		if entry.IsDir() && strings.HasPrefix(entry.Name(), stagingPrefix) {
			result.Warn("An interrupted run left %s, which can contain the encryption key and the database password. "+
				"Delete it.", filepath.Join(parent, entry.Name()))
		}
	}
}

func writeError(directory string, err error) error {
	return fmt.Errorf("cannot write %s: %w; specify an --output-dir whose parent directory is writable", directory, err)
}

func writeFile(f *render.File, path string) error {
	content, err := f.Content()
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	mode := fs.FileMode(0o644)
	if f.IsSensitive {
		mode = 0o600
	}
	return os.WriteFile(path, content, mode)
}

// moveIntoPlace renames the staging directory to directory. If directory already exists, moveIntoPlace moves the files
// into it instead. The existing directory is not replaced, because it may be the working directory of the user's shell.
func moveIntoPlace(staged, directory string) error {
	if _, err := os.Stat(directory); errors.Is(err, fs.ErrNotExist) {
		if err := os.Chmod(staged, 0o755); err != nil {
			return err
		}
		return os.Rename(staged, directory)
	}
	if err := detect.CheckOutputDir(directory); err != nil {
		return err
	}
	found, err := os.ReadDir(staged)
	if err != nil {
		return err
	}
	for i, entry := range found {
		if err := os.Rename(filepath.Join(staged, entry.Name()), filepath.Join(directory, entry.Name())); err != nil {
			for _, moved := range found[:i] {
				err = errors.Join(err, os.RemoveAll(filepath.Join(directory, moved.Name())))
			}
			return err
		}
	}
	return nil
}

// verifyOutput builds the staged files with kustomize. If Fairlead's component does not fit the base, the user gets the
// error now instead of from a later "kubectl apply".
func verifyOutput(ctx context.Context, p detect.Plan, staged string) error {
	if !spinnaker.IsFile(filepath.Join(staged, render.KustomizationFile)) {
		return nil
	}
	manifests, err := spinnaker.KustomizeBuild(ctx, staged)
	if err != nil {
		return fmt.Errorf("cannot add Fairlead to --base %s: %s; or omit --base and include the component "+
			"yourself", p.BasePath, strings.ReplaceAll(err.Error(), staged, p.OutputDir))
	}
	if p.InstallMethod != spinnaker.Halyard &&
		!strings.Contains(string(manifests), "name: "+spinnaker.PluginContainerName) {
		return fmt.Errorf("cannot add Fairlead to --base %s: no patch matched Clouddriver; omit --base and include the "+
			"component yourself", p.BasePath)
	}
	return nil
}
