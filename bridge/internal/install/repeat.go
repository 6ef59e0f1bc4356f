package install

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/install/detect"
	"github.com/fairlead/fairlead/bridge/internal/install/render"
	"github.com/fairlead/fairlead/bridge/internal/install/report"
	"github.com/fairlead/fairlead/internal/textfile"
)

// noChecksum is the record's entry for a file that users may edit, or whose checksum could reveal a secret.
const noChecksum = "unchecked"

// addRecord adds the file from which a later run repeats this one.
func addRecord(files render.FileSet, record detect.Record) error {
	record.Files = map[string]string{}
	for name, f := range files {
		content, err := f.Content()
		if err != nil {
			return err
		}
		record.Files[name] = checksum(content)
		isInput := name == detect.OutputConfigFile || name == detect.OutputExtrasFile
		if isInput || f.IsSensitive {
			record.Files[name] = noChecksum
		}
	}
	content, err := record.Encode()
	files[detect.RecordFile] = &render.File{RawContent: content}
	return err
}

// checksum ignores the line endings, which Git can convert.
func checksum(content []byte) string {
	sum := sha256.Sum256(bytes.ReplaceAll(content, []byte("\r\n"), []byte("\n")))
	return fmt.Sprintf("sha256:%x", sum[:8])
}

// replaceOutput replaces the files of an earlier output with the staged ones, and leaves all other files alone. The
// record moves last, so that another run can finish an interrupted one.
func replaceOutput(files render.FileSet, staged, directory string, previous *detect.Record) error {
	names := slices.Concat(files.Names(), slices.Collect(maps.Keys(previous.Files)))
	slices.Sort(names)
	names = slices.DeleteFunc(slices.Compact(names), func(name string) bool { return name == detect.RecordFile })
	if err := checkReplaceable(names, staged, directory, previous); err != nil {
		return err
	}

	for _, name := range append(names, detect.RecordFile) {
		if err := moveOrRemove(filepath.Join(staged, name), filepath.Join(directory, name)); err != nil {
			return fmt.Errorf("the output in %s is incomplete: %w; fix the cause, and run the command again", directory, err)
		}
	}
	return nil
}

// checkReplaceable returns an error if replacing the files would lose the encryption key or a user's edit.
func checkReplaceable(names []string, staged, directory string, previous *detect.Record) error {
	var edited []string
	for _, name := range names {
		existing, err := textfile.ReadBytes(filepath.Join(directory, name))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		generated, err := os.ReadFile(filepath.Join(staged, name))
		if err == nil && checksum(generated) == checksum(existing) {
			continue
		}

		if name == detect.OutputKeyFile {
			return report.InvalidOptionf("this run would replace or delete the encryption key in %s; check --context, or back up "+
				"that file and delete it", filepath.Join(directory, name))
		}
		isInput := name == detect.OutputExtrasFile // The user can add this file.
		if recorded := previous.Files[name]; recorded != noChecksum && recorded != checksum(existing) && !isInput {
			edited = append(edited, name)
		}
	}
	if len(edited) > 0 {
		return report.InvalidOptionf("--output-dir: this run would overwrite your edits of %s; move them to --base or to %s, "+
			"and delete the edited files", strings.Join(edited, ", "), detect.OutputExtrasFile)
	}
	return nil
}

// moveOrRemove moves a staged file to target. If the file was not staged, it removes target.
func moveOrRemove(staged, target string) error {
	if _, err := os.Stat(staged); errors.Is(err, fs.ErrNotExist) {
		return replaceFile(target, nil)
	}
	if err := os.MkdirAll(filepath.Dir(target), 0o755); err != nil {
		return err
	}
	return os.Rename(staged, target)
}
