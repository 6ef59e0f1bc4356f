package spinnaker

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"go.yaml.in/yaml/v3"
	"sigs.k8s.io/kustomize/api/konfig"
	"sigs.k8s.io/kustomize/kyaml/filesys"

	"github.com/fairlead/fairlead/bridge/internal/install/yamledit"
	"github.com/fairlead/fairlead/internal/safeyaml"
	"github.com/fairlead/fairlead/internal/textfile"
)

// limitedDisk is a file system that gives kustomize only the files that are safe to decode.
type limitedDisk struct {
	filesys.FileSystem
	// rejection is the error of a file that exceeds a limit. kustomize drops or rewords the errors of its file system.
	rejection error
}

func (d *limitedDisk) ReadFile(path string) ([]byte, error) {
	content, err := textfile.ReadBytes(path)
	if errors.Is(err, textfile.ErrTooLarge) {
		d.rejection = err
	}
	if err != nil {
		return nil, err
	}

	isKustomization := slices.Contains(konfig.RecognizedKustomizationFileNames(), filepath.Base(path))
	if err := checkKustomizeInput(content, isKustomization); err != nil {
		d.rejection = fmt.Errorf("%s: %w", path, err)
		return nil, d.rejection
	}
	return content, nil
}

// checkKustomizeInput ignores syntax errors, because the files of a generator need not be YAML. The strings of a
// kustomization can be inline patches, so they are checked too.
func checkKustomizeInput(content []byte, isKustomization bool) (rejection error) {
	documents, err := safeyaml.Parse(content)
	if safeyaml.IsRejection(err) {
		return err
	}
	if !isKustomization {
		return nil
	}

	rejection = safeyaml.CheckDocument(content)
	for _, document := range documents {
		yamledit.Walk(document, func(n *yaml.Node) {
			if rejection == nil {
				rejection = checkKustomizeInput([]byte(n.Value), false)
			}
		})
	}
	return rejection
}
