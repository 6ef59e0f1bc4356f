package safeyaml

import (
	"regexp"

	"go.yaml.in/yaml/v3"
	streamyaml "k8s.io/apimachinery/pkg/util/yaml"
	kubernetesyaml "sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/internal/limits"
)

// This file reads a single document as Kubernetes does.

// ToJSON converts the first document of a text to JSON.
func ToJSON(content []byte) ([]byte, error) {
	return DecodeWith(content, kubernetesyaml.YAMLToJSON)
}

// ToJSONStrict is like ToJSON, but rejects duplicate keys.
func ToJSONStrict(content []byte) ([]byte, error) {
	return DecodeWith(content, kubernetesyaml.YAMLToJSONStrict)
}

// PatchToJSON is like ToJSON, but returns a text that starts with a brace unchanged, as "kubectl patch" does.
func PatchToJSON(content []byte) ([]byte, error) {
	return DecodeWith(content, streamyaml.ToJSON)
}

// UnmarshalObject decodes the first document of a text into a value with JSON tags.
func UnmarshalObject(content []byte, into any) error {
	_, err := DecodeWith(content, func(content []byte) (any, error) {
		return nil, kubernetesyaml.Unmarshal(content, into)
	})
	return err
}

// CheckDocument returns the rejection that ToJSON would return, or nil.
func CheckDocument(content []byte) error {
	_, err := measureDocument(content)
	return err
}

// DecodeWith calls a library that decodes one document with sigs.k8s.io/yaml, unless the document exceeds a limit.
// decode must not block or call this package.
func DecodeWith[T any](content []byte, decode func([]byte) (T, error)) (result T, err error) {
	b, err := measureDocument(content)
	if err != nil {
		return result, err
	}
	release, err := poolForYAML(b.values, b.bytes).acquire()
	if err != nil {
		return result, err
	}
	defer release()
	return decode(content)
}

func measureDocument(content []byte) (*budget, error) {
	b := newBudget(content, limits.ManifestValues)
	if isJSON(content) && !hasInnerByteOrderMark(content) {
		return b, b.addJSON(content)
	}
	return b, b.addYAML(content)
}

// errorLinePattern matches the part of a syntax error that never quotes the input.
var errorLinePattern = regexp.MustCompile(`line \d+: `)

// addYAML adds the first document of a text. Kubernetes uses an earlier version of the parser, which exposes no tree
// and accepts slightly more. Without a reliable tree, only a text without aliases has a known size.
func (b *budget) addYAML(text []byte) error {
	nodes, err := checkText(text)
	if err != nil {
		return err
	}
	release, err := poolForYAML(nodes, len(text)).acquire()
	if err != nil {
		return err
	}
	defer release()

	var document yaml.Node
	syntaxErr := yaml.Unmarshal(text, &document)
	if syntaxErr == nil && !hasInnerByteOrderMark(text) {
		return b.addDocument(&document)
	}
	if !mayHaveAliases(text) {
		return b.add(valuesPerDocument+nodes, escapeBytes*len(text))
	}
	if syntaxErr == nil {
		return reject("a YAML document has a byte-order mark (U+FEFF) and may have aliases; remove or escape the mark")
	}
	return reject("%sinvalid YAML in a document that may have aliases; correct its syntax and any alias names",
		errorLinePattern.FindString(syntaxErr.Error()))
}
