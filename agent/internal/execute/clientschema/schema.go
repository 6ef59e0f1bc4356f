package clientschema

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"

	openapiv2 "github.com/google/gnostic-models/openapiv2"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	openapimodels "k8s.io/kube-openapi/pkg/util/proto"
	"k8s.io/kube-openapi/pkg/util/proto/validation"
)

// These limits apply to the definitions that are kept during a download. Kubernetes has about 700, which take 1 MiB.
const (
	maxCandidates     = 10000
	maxCandidateBytes = 8 << 20
)

// kindSchema is the part of a document that describes one kind. It is the zero value if the document lacks the kind.
type kindSchema struct {
	// rootName is the name of the kind's own definition.
	rootName string
	// definitions has that definition and all that it refers to, as encoded openapiv2.Schema messages by name.
	definitions map[string][]byte
}

// extractSchema reads a document and returns the schema of kind.
func extractSchema(document io.Reader, kind schema.GroupVersionKind) (kindSchema, error) {
	var result kindSchema
	candidates := map[string][]byte{}
	candidateBytes := 0
	err := forEachDefinition(document, func(d definition) error {
		if slices.Contains(d.kinds, kind) {
			result.rootName = d.name
		} else if !mayBeReferenced(d) {
			return nil
		}
		candidateBytes += len(d.name) + len(d.encoded)
		if candidateBytes > maxCandidateBytes || len(candidates) == maxCandidates {
			return fmt.Errorf("the definitions that %s may refer to exceed the agent's size limit", kind.Kind)
		}
		candidates[d.name] = bytes.Clone(d.encoded)
		return nil
	})
	if err != nil || result.rootName == "" {
		return kindSchema{}, err
	}

	result.definitions = map[string][]byte{}
	result.addWithReferences(result.rootName, candidates)
	return result, nil
}

// mayBeReferenced reports whether another kind's schema may refer to d. That excludes custom kinds, which make up most
// of a large document. A built-in kind can be part of another, as a PersistentVolumeClaim is of a StatefulSet.
func mayBeReferenced(d definition) bool {
	return len(d.kinds) == 0 || strings.HasPrefix(d.name, "io.k8s.api")
}

// addWithReferences moves the definition with a name, and all that it refers to, from candidates to s. It searches the
// encoded form, which needs no memory. A false match adds an unused definition, which does not affect validation.
func (s kindSchema) addWithReferences(name string, candidates map[string][]byte) {
	encoded := candidates[name]
	s.definitions[name] = encoded
	delete(candidates, name)

	for other := range candidates {
		reference := protowire.AppendString(nil, "#/definitions/"+other)
		if bytes.Contains(encoded, reference) {
			s.addWithReferences(other, candidates)
		}
	}
}

// accepts reports whether manifest passes kubectl's client-side validation.
func (s kindSchema) accepts(manifest *unstructured.Unstructured) (bool, error) {
	if s.rootName == "" {
		return true, nil
	}

	var decoded []*openapiv2.NamedSchema
	for name, encoded := range s.definitions {
		value := &openapiv2.Schema{}
		if err := proto.Unmarshal(encoded, value); err != nil {
			return false, fmt.Errorf("decode definition %s: %w", name, err)
		}
		decoded = append(decoded, &openapiv2.NamedSchema{Name: name, Value: value})
	}
	document := &openapiv2.Document{Definitions: &openapiv2.Definitions{AdditionalProperties: decoded}}
	models, err := openapimodels.NewOpenAPIData(document)
	if err != nil {
		return false, err
	}

	violations := validation.ValidateModel(manifest.Object, models.LookupModel(s.rootName), manifest.GetKind())
	return len(violations) == 0, nil
}
