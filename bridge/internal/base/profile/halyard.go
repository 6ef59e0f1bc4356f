package profile

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/internal/textfile"
	"github.com/fairlead/fairlead/internal/yamltree"
)

func isHalyardConfig(document *yaml.Node) bool {
	return NodeAt(document, "deploymentConfigurations").Kind == yaml.SequenceNode
}

// HalyardDeployment returns the name and the settings of the current deployment in Halyard's config file.
func HalyardDeployment(file string, config *yaml.Node) (name string, deployment *yaml.Node, err error) {
	name = cmp.Or(scalarAt(config, "currentDeployment"), "default")
	for _, item := range NodeAt(config, "deploymentConfigurations").Content {
		if item = yamltree.ResolveAlias(item); scalarAt(item, "name") == name && filepath.IsLocal(name) {
			return name, item, nil
		}
	}
	return "", nil, fmt.Errorf("%s has no deployment %q in deploymentConfigurations", file, name)
}

// HalyardProfileFiles returns the paths of the Clouddriver profiles of a deployment in Halyard's directory, from the
// lowest precedence to the highest.
func HalyardProfileFiles(directory, deployment string) (files []string, err error) {
	directory = filepath.Join(directory, deployment, "profiles")
	found, err := os.ReadDir(directory)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	slices.SortStableFunc(found, func(a, b fs.DirEntry) int { return comparePrecedence(a.Name(), b.Name()) })
	for _, entry := range found {
		if !entry.IsDir() && isProfileName(entry.Name()) {
			files = append(files, filepath.Join(directory, entry.Name()))
		}
	}
	return files, nil
}

// File is a file with input for Parse.
type File struct {
	Path    string
	Content []byte
	// IsImplicit is true if the file was found in Halyard's directory, instead of being named by the user.
	IsImplicit bool
}

// ReadFiles reads the file at path. If path is Halyard's directory or its config file, ReadFiles returns the config
// file followed by the Clouddriver profiles of the current deployment.
func ReadFiles(path string) ([]File, error) {
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		config := filepath.Join(path, "config")
		if _, err := os.Stat(config); errors.Is(err, fs.ErrNotExist) {
			return nil, fmt.Errorf("%s is a directory without a Halyard config file; specify a profile, a "+
				"SpinnakerService file, or Halyard's directory", path)
		}
		path = config
	}
	content, err := textfile.ReadBytes(path)
	if err != nil {
		return nil, err
	}
	files := []File{{Path: path, Content: content}}
	documents, err := parseMappings(path, content)
	if err != nil || len(documents) != 1 || !isHalyardConfig(documents[0]) {
		return files, nil //nolint:nilerr // Parse reports invalid YAML.
	}
	deployment, _, err := HalyardDeployment(path, documents[0])
	if err != nil {
		return nil, err
	}
	paths, err := HalyardProfileFiles(filepath.Dir(path), deployment)
	if err != nil {
		return nil, err
	}
	for _, path := range paths {
		if content, err = textfile.ReadBytes(path); err != nil {
			return nil, err
		}
		files = append(files, File{Path: path, Content: content, IsImplicit: true})
	}
	return files, nil
}

// generatedProfile returns the Clouddriver settings that Halyard and the operators generate from a deployment: the
// providers with their accounts, the plugins, and whether Fiat is enabled.
func generatedProfile(deployment *yaml.Node) Profile {
	root := &yaml.Node{Kind: yaml.MappingNode}
	add := func(key string, value *yaml.Node) {
		if value.Kind != 0 {
			root.Content = append(root.Content,
				&yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: key, Line: value.Line}, value)
		}
	}
	for _, provider := range entries(NodeAt(deployment, "providers")) {
		if !IsFalse(scalarAt(provider.Value, "enabled")) {
			add(provider.Key.Value, provider.Value)
		}
	}
	add("spinnaker", NodeAt(deployment, "spinnaker"))
	add("services.fiat.enabled", NodeAt(deployment, "security", "authz", "enabled"))
	return Profile{Documents: []*yaml.Node{root}}
}
