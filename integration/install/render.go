package install

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/yaml"
	"sigs.k8s.io/kustomize/api/krusty"
	"sigs.k8s.io/kustomize/api/types"
	"sigs.k8s.io/kustomize/kyaml/filesys"
)

// Kustomize builds a directory as `kubectl kustomize` does.
func Kustomize(directory string) ([]byte, error) {
	return runKustomize(filesys.MakeFsOnDisk(), directory)
}

func runKustomize(files filesys.FileSystem, directory string) ([]byte, error) {
	options := krusty.MakeDefaultOptions()
	options.LoadRestrictions = types.LoadRestrictionsRootOnly
	rendered, err := krusty.MakeKustomizer(options).Run(files, directory)
	if err != nil {
		return nil, err
	}
	return rendered.AsYaml()
}

// ParseObjects parses a stream of manifests.
func ParseObjects(manifests []byte) ([]*unstructured.Unstructured, error) {
	var objects []*unstructured.Unstructured
	decoder := yaml.NewYAMLOrJSONDecoder(bytes.NewReader(manifests), 4096)
	for {
		o := &unstructured.Unstructured{}
		err := decoder.Decode(&o.Object)
		if errors.Is(err, io.EOF) {
			return objects, nil
		}
		if err != nil {
			return nil, err
		}
		if len(o.Object) > 0 {
			objects = append(objects, o)
		}
	}
}

// Find decodes the object with the given kind and name into the API type T.
func Find[T any](objects []*unstructured.Unstructured, kind, name string) (*T, error) {
	for _, o := range objects {
		if o.GetKind() != kind || o.GetName() != name {
			continue
		}
		into := new(T)
		if err := runtime.DefaultUnstructuredConverter.FromUnstructuredWithValidation(o.Object, into,
			true); err != nil {
			return nil, fmt.Errorf("%s %s: %w", kind, name, err)
		}
		return into, nil
	}
	return nil, fmt.Errorf("no %s %s among %d objects", kind, name, len(objects))
}
