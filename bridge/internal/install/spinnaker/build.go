package spinnaker

import (
	"bytes"
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"go.yaml.in/yaml/v3"
	"sigs.k8s.io/kustomize/api/konfig"
	"sigs.k8s.io/kustomize/api/krusty"
	"sigs.k8s.io/kustomize/kyaml/filesys"

	"github.com/fairlead/fairlead/internal/safeyaml"
	"github.com/fairlead/fairlead/internal/textfile"
)

// KustomizeBuild returns the output of "kubectl kustomize" for a directory.
func KustomizeBuild(ctx context.Context, directory string) ([]byte, error) {
	manifests, _, err := build(ctx, directory)
	return manifests, err
}

// kubectlBuildTimeout allows for remote resources.
const kubectlBuildTimeout = 2 * time.Minute

// build is like KustomizeBuild, and also returns the files that it read. If the embedded kustomize fails, build uses
// the user's kubectl, because earlier versions accept more.
func build(ctx context.Context, directory string) (manifests []byte, files []string, err error) {
	limited := &limitedDisk{FileSystem: filesys.MakeFsOnDisk()}
	disk := &readRecorder{FileSystem: commonLabelsRewriter{limited}}
	//nolint:forbidigo // limitedDisk measures each file
	resources, err := krusty.MakeKustomizer(krusty.MakeDefaultOptions()).Run(disk, directory)
	if limited.rejection != nil {
		return nil, nil, limited.rejection // kubectl has no limits.
	}
	if err == nil {
		manifests, err = resources.AsYaml()
		return manifests, disk.files, err
	}
	ctx, cancel := context.WithTimeout(ctx, kubectlBuildTimeout)
	defer cancel()
	manifests, kubectlErr := exec.CommandContext(ctx, "kubectl", "kustomize", directory).Output()
	if kubectlErr == nil {
		return manifests, disk.files, nil
	}
	fix := `fix it so that "kubectl kustomize" succeeds`
	if len(disk.files) > 0 {
		last := disk.files[len(disk.files)-1]
		if m := unknownFieldPattern.FindStringSubmatch(err.Error()); m != nil && fileContains(last, m[1]) {
			fix = fmt.Sprintf("remove or correct the field %s in %s", m[1], last)
		} else {
			fix += " (the last file read was " + last + ")"
		}
	}
	return nil, nil, fmt.Errorf("%w; %s, or put a kubectl that builds it on your PATH", err, fix)
}

// unknownFieldPattern matches an error for which kustomize names no file.
var unknownFieldPattern = regexp.MustCompile(`unknown field \\*"(\w+)`)

func fileContains(file, text string) bool {
	content, err := textfile.ReadBytes(file)
	return err == nil && bytes.Contains(content, []byte(text))
}

// readRecorder is a file system that lists the files that were read.
type readRecorder struct {
	filesys.FileSystem
	files []string
}

func (r *readRecorder) ReadFile(path string) ([]byte, error) {
	content, err := r.FileSystem.ReadFile(path)
	if err == nil {
		r.files = append(r.files, path)
	}
	return content, err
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
	if parsed := safeyaml.Unmarshal(content, &kustomization) == nil; !parsed || kustomization["commonLabels"] == nil {
		return content, nil
	}
	labels, _ := kustomization["labels"].([]any)
	kustomization["labels"] = append(labels,
		map[string]any{"pairs": kustomization["commonLabels"], "includeSelectors": true})
	delete(kustomization, "commonLabels")
	return yaml.Marshal(kustomization)
}
