package accountcmd

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/fairlead/fairlead/internal/textfile"
)

// readDefinitions reads account definitions from a JSON or YAML file, in the format of Clouddriver and Halyard. The
// file may contain one definition, several documents, or a list.
func readDefinitions(file string) ([]string, error) {
	name, read := file, textfile.ReadBytes
	if file == "-" {
		name = "standard input"
		read = func(string) ([]byte, error) { return textfile.ReadAll(name, os.Stdin) }
	}
	content, err := read(file)
	if err == nil {
		content, err = textfile.DecodeFile(name, content)
	}
	if err != nil {
		return nil, fmt.Errorf("--file: %w", err)
	}
	values, ok := decodeJSONValues(content)
	if !ok {
		if values, err = decodeYAMLValues(name, content); err != nil {
			return nil, fmt.Errorf("--file: %w", err)
		}
	}
	var texts []string
	for _, value := range values {
		var list []json.RawMessage
		if json.Unmarshal(value, &list) != nil {
			list = []json.RawMessage{value}
		}
		for _, d := range list {
			if !bytes.HasPrefix(bytes.TrimSpace(d), []byte("{")) {
				return nil, fmt.Errorf(
					"--file: %s must contain an account definition or a list of definitions, in JSON or YAML",
					name,
				)
			}
			if heading := findAccountsHeading(d); heading != "" {
				return nil, fmt.Errorf("--file: %s has its accounts under %q; pass a file that contains only that list",
					name, heading)
			}
			texts = append(texts, string(d))
		}
	}
	return texts, nil
}

// findAccountsHeading returns the path of the account list in an excerpt of Clouddriver's or Halyard's configuration.
// It returns "" for anything else, such as a definition.
func findAccountsHeading(value json.RawMessage) string {
	var object map[string]any
	if json.Unmarshal(value, &object) != nil || object["name"] != nil {
		return ""
	}
	for _, path := range []string{"accounts", "kubernetes.accounts", "providers.kubernetes.accounts"} {
		if _, found, _ := unstructured.NestedFieldNoCopy(object, strings.Split(path, ".")...); found {
			return path
		}
	}
	return ""
}

// decodeJSONValues decodes a stream of JSON values. ok is false if content is empty or is not valid JSON.
func decodeJSONValues(content []byte) (values []json.RawMessage, ok bool) {
	decoder := json.NewDecoder(bytes.NewReader(content))
	for {
		var value json.RawMessage
		switch err := decoder.Decode(&value); {
		case errors.Is(err, io.EOF):
			return values, len(values) > 0
		case err != nil:
			return nil, false
		}
		values = append(values, value)
	}
}

func decodeYAMLValues(name string, content []byte) ([]json.RawMessage, error) {
	documents, err := textfile.ParseYAMLDocuments(name, content)
	if err != nil {
		return nil, err
	}
	var values []json.RawMessage
	for _, d := range documents {
		var value any
		if err := d.Decode(&value); err != nil {
			return nil, fmt.Errorf("%s:%d: %w", name, d.Line, err)
		}
		text, err := json.Marshal(value)
		if err != nil {
			return nil, fmt.Errorf("%s:%d: cannot convert the document to JSON: all keys must be strings", name, d.Line)
		}
		values = append(values, text)
	}
	if len(values) == 0 {
		return nil, &textfile.Error{File: name, Cause: "contains no account definition"}
	}
	return values, nil
}
