package install

import (
	"bytes"
	"cmp"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/internal/release"
)

// outputFile is a file that the command writes to the output directory.
type outputFile struct {
	// documents are the file's YAML documents. If there are none, rawContent is written unchanged.
	documents  []*yaml.Node
	rawContent []byte
	// isSensitive is set if the file may contain secrets. Such a file gets mode 0600 and an entry in .gitignore.
	isSensitive bool
	// compactLists leaves the dashes of list items unindented, as Halyard does. This keeps the diff against Halyard's
	// config file small.
	compactLists bool
}

func (f *outputFile) root() *yaml.Node { return rootNode(f.documents[0]) }

func (f *outputFile) content() ([]byte, error) {
	if len(f.documents) == 0 {
		return f.rawContent, nil
	}
	return encodeYAML(f.documents, f.compactLists)
}

// fileSet holds the output files, keyed by their slash-separated path in the output directory.
type fileSet map[string]*outputFile

func (s fileSet) names() []string { return slices.Sorted(maps.Keys(s)) }

func (s fileSet) containsText(text string) bool {
	return slices.ContainsFunc(s.names(), func(name string) bool {
		content, err := s[name].content()
		return err == nil && bytes.Contains(content, []byte(text))
	})
}

// manualStepCommentPattern matches the comments in the embedded manifests that describe manual edits. The command makes
// those edits itself, so it removes the comments.
var manualStepCommentPattern = regexp.MustCompile(`(?m)^ *# (?:Copy to |For standalone bridges .*, copy to |Merge these settings |` +
	`Uncomment if the fairlead-keys|.*FAIRLEAD_DATABASE_CA_FILE|imagePullSecrets:|Releases of spinnaker-kustomize|` +
	`If Spinnaker runs in another namespace|If you use a different plugins-root-path|Set the same database address|` +
	`For agents in other clusters, set type|.fairlead agent join. uses the first name|On OpenShift, which assigns).*\n|` +
	` To create this Secret, see docs/install\.md\.| Add the name of your load balancer\.|` +
	` Created by operator/bridge-config\.yml\.`)

// loadEmbeddedFile parses an embedded file, with the registry and the version filled in.
func (r *renderer) loadEmbeddedFile(from fs.FS, name string) (*outputFile, error) {
	content, err := fs.ReadFile(from, name)
	if err != nil {
		return nil, err
	}
	stamped := release.FillPlaceholders(string(content), r.Registry)
	if path.Ext(name) == ".json" || path.Base(name) == "rules.yml" || path.Base(name) == bridgeConfigFile {
		return &outputFile{rawContent: []byte(stamped)}, nil
	}
	documents, err := parseYAML([]byte(manualStepCommentPattern.ReplaceAllString(stamped, "")))
	if err != nil {
		return nil, fmt.Errorf("embedded file %s: %w", name, err)
	}
	return &outputFile{documents: documents}, nil
}

// addEmbeddedFiles copies an embedded file or directory to a path in the output.
func (r *renderer) addEmbeddedFiles(files fileSet, target string, from fs.FS, source string) error {
	return fs.WalkDir(from, source, func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			below := strings.TrimPrefix(strings.TrimPrefix(name, source), "/")
			files[path.Join(target, below)], err = r.loadEmbeddedFile(from, name)
		}
		return err
	})
}

// editYAMLString parses the string value of n as a YAML document, calls edit on the document, and writes the result
// back to n. Such strings hold the patches in a kustomization or a ConfigMap.
func editYAMLString(n *yaml.Node, edit func(*yaml.Node)) error {
	documents, err := parseYAML([]byte(n.Value))
	if err != nil || len(documents) != 1 {
		return fmt.Errorf("embedded patch on line %d: %w", n.Line, cmp.Or(err, fs.ErrInvalid))
	}
	edit(rootNode(documents[0]))
	content, err := encodeYAML(documents, false)
	n.Value = string(content)
	return err
}
