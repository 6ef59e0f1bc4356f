package spinnaker

import (
	"path/filepath"
	"slices"

	"go.yaml.in/yaml/v3"
	"sigs.k8s.io/kustomize/api/konfig"
	"sigs.k8s.io/kustomize/api/krusty"
	"sigs.k8s.io/kustomize/kyaml/filesys"
)

// KustomizeBuild returns the output of "kubectl kustomize" for a directory.
func KustomizeBuild(directory string) ([]byte, error) {
	resources, err := krusty.MakeKustomizer(krusty.MakeDefaultOptions()).Run(
		commonLabelsRewriter{filesys.MakeFsOnDisk()}, directory)
	if err != nil {
		return nil, err
	}
	return resources.AsYaml()
}

// commonLabelsRewriter is a file system that rewrites the deprecated commonLabels field of a kustomization to the
// equivalent labels entry. spinnaker-kustomize uses commonLabels for every service, and kustomize would print a
// deprecation warning for each use.
type commonLabelsRewriter struct{ filesys.FileSystem }

func (f commonLabelsRewriter) ReadFile(path string) ([]byte, error) {
	content, err := f.FileSystem.ReadFile(path)
	if err != nil || !slices.Contains(konfig.RecognizedKustomizationFileNames(), filepath.Base(path)) {
		return content, err
	}
	var kustomization map[string]any
	if parsed := yaml.Unmarshal(content, &kustomization) == nil; !parsed || kustomization["commonLabels"] == nil {
		return content, nil
	}
	labels, _ := kustomization["labels"].([]any)
	kustomization["labels"] = append(labels,
		map[string]any{"pairs": kustomization["commonLabels"], "includeSelectors": true})
	delete(kustomization, "commonLabels")
	return yaml.Marshal(kustomization)
}
