// Package manifestfile reads the manifests that a command's -f flags name. Its errors never quote their content.
package manifestfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/internal/textfile"
)

// maxManifestBytes limits the total size of the manifests. It matches the limit of the bridge.
const maxManifestBytes = 16 << 20

var errTooLarge = fmt.Errorf("the manifests exceed the limit of %d MiB; specify fewer files", maxManifestBytes>>20)

// Read returns the manifests in files, in directories and on standard input ("-"), as a stream of JSON
// objects.
func Read(paths []string, recursive bool, stdin io.Reader) ([]byte, error) {
	if len(paths) == 0 {
		return nil, errors.New(`specify the manifests with -f FILE, -f DIRECTORY or "-f -" for standard input`)
	}
	files, err := expandDirectories(paths, recursive)
	if err != nil {
		return nil, err
	}
	var stream bytes.Buffer
	encoder := json.NewEncoder(&stream)
	encoder.SetEscapeHTML(false)
	for _, file := range files {
		manifests, err := readFile(file, stdin)
		if err != nil {
			return nil, err
		}
		for _, manifest := range manifests {
			if err := encoder.Encode(manifest); err != nil {
				return nil, err
			}
		}
		if stream.Len() > maxManifestBytes {
			return nil, errTooLarge
		}
	}
	if stream.Len() == 0 && len(files) > 0 {
		return nil, fmt.Errorf("no manifests found in %s", strings.Join(paths, ", "))
	}
	if stream.Len() == 0 {
		return nil, fmt.Errorf("no manifests found in %s; a directory must contain .yaml, .yml or .json files",
			strings.Join(paths, ", "))
	}
	return stream.Bytes(), nil
}

// expandDirectories replaces each directory with its manifest files, and removes duplicates. It keeps the order,
// because a Namespace must be applied before its resources.
func expandDirectories(paths []string, recursive bool) (files []string, err error) {
	for _, root := range paths {
		if info, err := os.Stat(root); root == "-" || err != nil || !info.IsDir() {
			files = append(files, filepath.Clean(root)) // readFile reports a missing file.
			continue
		}
		err := fs.WalkDir(os.DirFS(root), ".", func(name string, entry fs.DirEntry, err error) error {
			switch {
			case err != nil || name == ".":
				return err
			case entry.IsDir() && (!recursive || strings.HasPrefix(entry.Name(), ".")):
				return fs.SkipDir
			case !entry.IsDir() && !strings.HasPrefix(entry.Name(), ".") &&
				slices.Contains([]string{".yaml", ".yml", ".json"}, strings.ToLower(filepath.Ext(name))):
				files = append(files, filepath.Join(root, name))
			}
			return nil
		})
		if err != nil {
			return nil, fmt.Errorf("cannot read directory %s: %w", root, err)
		}
	}
	seen := map[string]bool{}
	return slices.DeleteFunc(files, func(file string) (isDuplicate bool) {
		isDuplicate, seen[file] = seen[file], true
		return isDuplicate
	}), nil
}

func readFile(name string, stdin io.Reader) ([]kube.Object, error) {
	source := stdin
	if name == "-" {
		name = "standard input"
		if isTerminal(stdin) {
			return nil, errors.New("cannot read standard input from a terminal; redirect a file or use a pipe")
		}
	} else {
		file, err := os.Open(name)
		if err != nil {
			return nil, err
		}
		defer func() { _ = file.Close() }()
		source = file
	}
	content, err := io.ReadAll(io.LimitReader(source, maxManifestBytes+1))
	switch {
	case err != nil:
		return nil, fmt.Errorf("cannot read %s: %w", name, err)
	case len(content) > maxManifestBytes:
		return nil, errTooLarge
	}
	return decodeManifests(name, content)
}

func isTerminal(r io.Reader) bool {
	file, isFile := r.(*os.File)
	if !isFile {
		return false
	}
	info, err := file.Stat()
	return err == nil && info.Mode()&os.ModeCharDevice != 0
}

// decodeManifests decodes a file with kubectl's decoder. That decoder's errors can quote a Secret, so a second parser
// locates a syntax error.
func decodeManifests(name string, content []byte) ([]kube.Object, error) {
	content, err := textfile.DecodeFile(name, content)
	if err != nil {
		return nil, err
	}
	manifests, err := kube.DecodeManifests(content)
	if err == nil {
		return manifests, nil
	}
	if _, syntaxErr := textfile.ParseYAMLDocuments(name, content); syntaxErr != nil {
		return nil, syntaxErr
	}
	if before, _, found := bytes.Cut(content, []byte("\u00A0")); found { // Only the second parser accepts these.
		return nil, &textfile.Error{File: name, Line: 1 + bytes.Count(before, []byte("\n")),
			Cause: "the line contains a no-break space; replace it with a regular space"}
	}
	return nil, fmt.Errorf("%s: %w", name, err)
}
