// Package kubeconfig parses kubeconfigs for agents and bridges. It accepts everything that kubectl accepts, and some
// unambiguous input that kubectl rejects: UTF-16, certificates that a template has wrapped, and tokens with a trailing
// newline.
//
// Invariants:
//   - Only the requested context has to be valid.
//   - Errors and warnings name keys, lines, contexts, clusters and users, but never include credentials. Parser
//     messages that may quote the input are not passed on.
package kubeconfig

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/internal/safeyaml"
	"github.com/fairlead/fairlead/internal/textfile"
	"github.com/fairlead/fairlead/internal/yamltree"
)

// File is a parsed kubeconfig.
type File struct {
	// CurrentContext is the name of the current context, or "" if it is not set.
	CurrentContext string
	// Warnings describe content that is ignored but was probably meant to take effect.
	Warnings []string

	clusters, users, contexts []namedEntry
}

// namedEntry is a named cluster, user or context.
type namedEntry struct {
	name string
	line int
	body *yaml.Node
}

// Parse parses a kubeconfig in YAML or JSON, optionally base64-encoded.
func Parse(content []byte) (*File, error) {
	f, err := parseText(content)
	if err == nil {
		return f, nil
	}
	decoded, decodeErr := base64.StdEncoding.DecodeString(strings.Join(strings.Fields(string(content)), ""))
	if decodeErr == nil && len(decoded) > 0 {
		f, decodeErr = parseText(decoded)
		if decodeErr == nil {
			return f, nil
		}
		if safeyaml.IsRejection(decodeErr) {
			err = decodeErr
		}
	}
	return nil, fmt.Errorf("not a valid kubeconfig: %w", err)
}

var kindPattern = regexp.MustCompile(`^[A-Z][A-Za-z]{1,40}$`)

func parseText(content []byte) (*File, error) {
	text, err := textfile.Decode(content)
	if err != nil {
		return nil, err
	}
	f := &File{}
	root, err := f.firstDocument(text)
	if err != nil {
		return nil, err
	}
	var version, kind string
	d := decoder{file: f}
	err = d.decodeFields(root, fieldTargets{
		"apiVersion": &version, "kind": &kind, "current-context": &f.CurrentContext, "preferences": ignoreField,
		"extensions": ignoreField,
		"clusters":   d.entryListDecoder(&f.clusters, "cluster"), "users": d.entryListDecoder(&f.users, "user"),
		"contexts": d.entryListDecoder(&f.contexts, "context"),
	})
	f.CurrentContext, kind, version = strings.TrimSpace(f.CurrentContext), strings.TrimSpace(kind),
		strings.TrimSpace(version)
	switch {
	case err != nil:
		if problem := findMissingSpace(text); problem != "" {
			return nil, errors.New(problem)
		}
		return nil, err
	case kind != "" && !strings.EqualFold(kind, "Config") && kindPattern.MatchString(kind):
		return nil, fmt.Errorf("kind is %s, expected Config", kind)
	case kind != "" && !strings.EqualFold(kind, "Config"):
		return nil, errors.New("kind must be Config")
	case version != "" && version != "v1":
		return nil, errors.New("apiVersion must be v1")
	case len(f.contexts)+len(f.clusters) == 0:
		return nil, errors.New("no contexts or clusters are defined")
	}
	return f, nil
}

// firstDocument returns the first non-empty YAML document.
func (f *File) firstDocument(text []byte) (*yaml.Node, error) {
	documents, err := safeyaml.Parse(text)
	if safeyaml.IsRejection(err) {
		return nil, err
	}
	first := slices.IndexFunc(documents, hasContent)
	if first < 0 && err != nil {
		return parseAsKubectl(text)
	}
	if first < 0 {
		return nil, errors.New("the file is empty")
	}
	if rest := documents[first+1:]; len(rest) > 0 && hasContent(rest[0]) {
		f.addWarning(rest[0].Content[0].Line, "a second YAML document is ignored; only the first document is used")
	}
	return documents[first].Content[0], nil
}

func hasContent(document *yaml.Node) bool {
	return len(document.Content) > 0 && !yamltree.IsNull(document.Content[0])
}

// parseAsKubectl parses text with kubectl's YAML parser, which accepts some input that the primary parser rejects. The
// result has no line numbers.
func parseAsKubectl(text []byte) (*yaml.Node, error) {
	var decoded any
	if json.Unmarshal(text, &decoded) == nil { // Re-encode JSON, because YAML lacks some JSON escapes.
		text, _ = json.Marshal(decoded)
	}
	converted, err := safeyaml.ToJSON(text)
	if err != nil {
		return nil, syntaxError(text, err)
	}
	var document yaml.Node
	if err := safeyaml.Unmarshal(converted, &document); err != nil || len(document.Content) == 0 {
		return nil, errors.New("invalid YAML")
	}
	clearLineNumbers(&document)
	return document.Content[0], nil
}

func clearLineNumbers(n *yaml.Node) {
	n.Line = 0
	for _, c := range n.Content {
		clearLineNumbers(c)
	}
}

func (f *File) addWarning(line int, text string) {
	f.Warnings = append(f.Warnings, linePrefix(line)+text)
}

// linePrefix returns "line N: ", or "" if the line is unknown.
func linePrefix(line int) string {
	if line == 0 {
		return ""
	}
	return fmt.Sprintf("line %d: ", line)
}

var (
	parserErrorPattern = regexp.MustCompile(`yaml: (?:line (\d+): )?(.*)`)
	// safeMessagePattern matches the parser messages that do not quote the input.
	safeMessagePattern = regexp.MustCompile(
		`^(could not find|did not find|found|control characters|mapping (values|keys)|block) `)
	missingSpacePattern = regexp.MustCompile(`^[\s-]*([a-z][A-Za-z-]*):[^\s:]`)
	tabIndentPattern    = regexp.MustCompile(`^ *\t\s*[^\s#]`)
)

// syntaxError converts a parser error to an error that does not quote the input.
func syntaxError(text []byte, err error) error {
	if problem := findMissingSpace(text); problem != "" {
		return errors.New(problem)
	}
	if bytes.HasPrefix(bytes.TrimSpace(text), []byte("```")) {
		return errors.New("line 1: unexpected Markdown code fence (```); remove the opening and closing fences")
	}
	for i, line := range bytes.Split(text, []byte("\n")) {
		if tabIndentPattern.Match(line) {
			return fmt.Errorf("line %d: indented with a tab; YAML requires spaces", i+1)
		}
	}
	if safeyaml.IsRejection(err) {
		return err
	}
	match := parserErrorPattern.FindStringSubmatch(err.Error())
	if match == nil || !safeMessagePattern.MatchString(match[2]) {
		return errors.New("invalid YAML")
	}
	if match[1] == "" {
		return errors.New(match[2])
	}
	return fmt.Errorf("line %s: %s", match[1], match[2])
}

// findMissingSpace returns an error message for the first key that has no space after its colon, such as "name:prod".
// It returns "" if there is none. YAML parsers report this typo on the wrong line.
func findMissingSpace(text []byte) string {
	for i, line := range bytes.Split(text, []byte("\n")) {
		if match := missingSpacePattern.FindSubmatch(line); match != nil && kubeconfigKeys[string(match[1])] {
			if bytes.HasSuffix(match[0], []byte("\u00A0")) {
				return fmt.Sprintf("line %d: %q has a no-break space (U+00A0) after the colon; replace it with a regular space", i+1,
					match[1])
			}
			return fmt.Sprintf("line %d: %q needs a space after the colon", i+1, match[1])
		}
	}
	return ""
}

// kubeconfigKeys are the keys that findMissingSpace checks.
var kubeconfigKeys = map[string]bool{
	"apiVersion": true, "kind": true, "current-context": true, "clusters": true, "users": true, "contexts": true,
	"cluster": true, "user": true, "context": true,
	"name": true, "namespace": true, "server": true, "certificate-authority-data": true,
	"certificate-authority": true, "insecure-skip-tls-verify": true,
	"tls-server-name": true, "proxy-url": true, "client-certificate-data": true, "client-key-data": true,
	"client-certificate": true, "client-key": true,
	"token": true, "tokenFile": true, "username": true, "password": true, "exec": true, "command": true,
}
