package config

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/bridge/internal/group/groupspec"
	"github.com/fairlead/fairlead/internal/textfile"
)

// singleGroupPath stands for the path of a group that is not part of a configuration file.
const singleGroupPath = "group"

var settingPathPattern = regexp.MustCompile(`^\w+($|[.\[])`)

// ParseGroup parses one group from JSON, in the format of an accounts.groups entry.
func ParseGroup(definition string) (g Group, err error) {
	var list Groups
	if err := parseListSetting(&list, "["+string(normalizeJSON([]byte(definition)))+"]"); err != nil {
		// Remove the line number and list index from the error. They refer to the generated list above, and mean
		// nothing to a user.
		positions := strings.NewReplacer("value:1: ", "", "rules[0].", "", "rules[0]: ", "")
		message := positions.Replace(err.Error())
		// The decoder formats a problem with a setting as "PATH: DESCRIPTION".
		if path, description, found := strings.Cut(message, ": "); found && settingPathPattern.MatchString(path) {
			return g, &groupspec.FieldError{Field: path, Description: description}
		}
		return g, errors.New(message)
	}
	if len(list) != 1 {
		return g, errors.New("expected exactly one group")
	}
	return list[0], nil
}

// DecodeGroupFile decodes a YAML or JSON file that has the settings of one group. It reports unknown settings and
// invalid types with their lines. It does not validate the group as a whole, because the caller can add settings.
func DecodeGroupFile(file string, content []byte) (Group, error) {
	content, err := textfile.DecodeFile(file, content)
	if err != nil {
		return Group{}, err
	}
	root, err := textfile.ParseYAMLDocument(file, normalizeJSON(content))
	if err != nil {
		return Group{}, err
	}
	if root == nil || root.Kind != yaml.MappingNode {
		return Group{}, fmt.Errorf(`%s: expected the settings of one group, such as accounts: ["shop-*"]`, file)
	}
	r := &decoder{file: file}
	g := r.decodeGroup(root, singleGroupPath)
	if err := errors.Join(r.problems...); err != nil {
		return Group{}, errors.New(strings.ReplaceAll(err.Error(), ": "+singleGroupPath+".", ": "))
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
