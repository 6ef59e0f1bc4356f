package render

import (
	"fmt"
	"io/fs"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/bridge/internal/install/detect"
	"github.com/fairlead/fairlead/bridge/internal/install/yamledit"
	"github.com/fairlead/fairlead/internal/release"
)

// File is a file that the command writes to the output directory.
type File struct {
	// documents are the file's YAML documents. If there are none, RawContent is written unchanged.
	documents  []*yaml.Node
	RawContent []byte
	// IsSensitive is set if the file may contain secrets. Such a file gets mode 0600 and an entry in .gitignore.
	IsSensitive bool
	// compactLists leaves the dashes of list items unindented, as Halyard does. This keeps the diff against Halyard's
	// config file small.
	compactLists bool
}

func (f *File) root() *yaml.Node { return yamledit.Root(f.documents[0]) }

func (f *File) Content() ([]byte, error) {
	if len(f.documents) == 0 {
		return f.RawContent, nil
	}
	return yamledit.Encode(f.documents, f.compactLists)
}

// FileSet holds the output files, keyed by their slash-separated path in the output directory.
type FileSet map[string]*File

func (s FileSet) Names() []string { return slices.Sorted(maps.Keys(s)) }

// manualStepCommentPattern matches the comments in the embedded manifests that describe manual edits. The command makes
// those edits itself, so it removes the comments.
var manualStepCommentPattern = regexp.MustCompile(`(?m)^ *# (?:Copy to |For standalone bridges .*, copy to |Merge these settings |` +
	`Uncomment if the fairlead-keys|.*FAIRLEAD_DATABASE_CA_FILE|imagePullSecrets:|Releases of spinnaker-kustomize|` +
	`If Spinnaker runs in another namespace|If you use a different plugins-root-path|Set the same database address|` +
	`For agents in other clusters, set type|.fairlead agent join. uses the first name|On OpenShift, which assigns|` +
	`Each patch spreads|Operator 1.2 ignores topology).*\n|` +
	` To create this Secret, see docs/guides/install\.md\.| Add the name of your load balancer\.|` +
	` Created by operator/bridge-config\.yml\.`)

// loadEmbeddedFile parses an embedded file, with the registry and the version filled in.
func (r *renderer) loadEmbeddedFile(from fs.FS, name string) (*File, error) {
	content, err := fs.ReadFile(from, name)
	if err != nil {
		return nil, err
	}
	stamped := release.Current().FillPlaceholders(string(content), r.Registry)
	if path.Ext(name) == ".json" || path.Base(name) == "rules.yml" || path.Base(name) == detect.BridgeConfigFile {
		return &File{RawContent: []byte(stamped)}, nil
	}
	documents, err := yamledit.Parse([]byte(manualStepCommentPattern.ReplaceAllString(stamped, "")))
	if err != nil {
		return nil, fmt.Errorf("embedded file %s: %w", name, err)
	}
	return &File{documents: documents}, nil
}

// addEmbeddedFiles copies an embedded file or directory to a path in the output.
func (r *renderer) addEmbeddedFiles(files FileSet, target string, from fs.FS, source string) error {
	return fs.WalkDir(from, source, func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			below := strings.TrimPrefix(strings.TrimPrefix(name, source), "/")
			files[path.Join(target, below)], err = r.loadEmbeddedFile(from, name)
		}
		return err
	})
}
