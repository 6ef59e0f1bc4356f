package config

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strconv"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/internal/safeyaml"
	"github.com/fairlead/fairlead/internal/textfile"
)

// singleGroupPath stands for the path of a group that is not part of a configuration file.
const singleGroupPath = "group"

// ParseGroup parses one group from JSON, in the format of an accounts.groups entry. For invalid settings, it returns
// the *groupspec.FieldError of the first, whose description also lists the others.
func ParseGroup(definition string) (groupspec.Spec, error) {
	var items []yaml.Node // In a list, the parser cannot ignore text after the group.
	err := safeyaml.Unmarshal(fmt.Appendf(nil, "[%s]", normalizeJSON([]byte(definition))), &items)
	if safeyaml.IsRejection(err) {
		return groupspec.Spec{}, fmt.Errorf("the group's definition: %w", err)
	}
	if err != nil || len(items) != 1 {
		return groupspec.Spec{}, errors.New("expected exactly one group in JSON")
	}
	r := &decoder{omittedPrefix: singleGroupPath + "."}
	g := r.decodeGroup(&items[0], singleGroupPath, nil)
	r.validateGroup(&items[0], singleGroupPath, &g, nil)
	first, found := errors.AsType[*groupspec.FieldError](errors.Join(r.problems...))
	if !found {
		return g, nil
	}
	for _, problem := range r.problems[1:] {
		first.Description += "\n" + errors.Unwrap(problem).Error() // The position means nothing without a file.
	}
	return groupspec.Spec{}, first
}

// DecodeGroupFile decodes a YAML or JSON file that has the settings of one group. It reports unknown settings and
// invalid types with their lines. It does not validate the group as a whole, because the caller can add settings.
func DecodeGroupFile(file string, content []byte) (groupspec.Spec, error) {
	content, err := textfile.DecodeFile(file, content)
	if err != nil {
		return groupspec.Spec{}, err
	}
	root, err := textfile.ParseYAMLDocument(file, normalizeJSON(content))
	if err != nil {
		return groupspec.Spec{}, err
	}
	if root == nil || root.Kind != yaml.MappingNode {
		return groupspec.Spec{}, fmt.Errorf(`%s: expected the settings of one group, such as accounts: ["shop-*"]`,
			file)
	}
	r := &decoder{file: file, omittedPrefix: singleGroupPath + "."}
	g := r.decodeGroup(root, singleGroupPath, groupspec.FileKeys())
	if err := errors.Join(r.problems...); err != nil {
		return groupspec.Spec{}, err
	}
	return g, nil
}

// jsonStringPattern matches a string in valid JSON.
var jsonStringPattern = regexp.MustCompile(`"(?:[^"\\]|\\.)*"`)

// normalizeJSON rewrites JSON so that the YAML parser reads the same strings from it. That parser rejects surrogate
// pairs and some unescaped characters, and reads other characters as line breaks. Other content is returned unchanged.
func normalizeJSON(content []byte) []byte {
	if !json.Valid(content) {
		return content
	}
	content = jsonStringPattern.ReplaceAllFunc(content, func(quoted []byte) []byte {
		var text string
		if json.Unmarshal(quoted, &text) != nil {
			return quoted
		}
		return []byte(strconv.QuoteToASCII(text)) // YAML supports all escape sequences of Go.
	})
	return bytes.ReplaceAll(content, []byte("\t"), []byte(" "))
}
