// Package kubeconfig reads kubeconfigs, for agents and bridges alike: whatever kubectl takes, and what can be
// understood in one way only though kubectl refuses it (UTF-16, certificates that a template has folded, a token that
// ends in a line break).
//
// Invariants:
//   - of a kubeconfig only the context that is asked for has to make sense;
//   - errors and notes name keys, lines, contexts, clusters and users, never a credential: the texts of parsers are
//     not passed on, since they quote.
package kubeconfig

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v3"
	kubectls "sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/internal/textfile"
	"github.com/fairlead/fairlead/internal/yamltree"
)

// File is a kubeconfig.
type File struct {
	// Current is the name of the current context, "" if there is none.
	Current string
	// Notes say what counts for nothing in the file although somebody may have meant it.
	Notes []string

	clusters, users, contexts []entry
}

// entry is one of a named list.
type entry struct {
	name string
	line int
	body *yaml.Node
}

// Read reads a kubeconfig: YAML or JSON, or base64 of either.
func Read(content []byte) (*File, error) {
	f, err := read(content)
	if err == nil {
		return f, nil
	}
	plain, failed := base64.StdEncoding.DecodeString(strings.Join(strings.Fields(string(content)), ""))
	if failed == nil && len(plain) > 0 {
		if f, failed := read(plain); failed == nil {
			return f, nil
		}
	}
	return nil, fmt.Errorf("not a valid kubeconfig: %w", err)
}

var kindName = regexp.MustCompile(`^[A-Z][A-Za-z]{1,40}$`)

func read(content []byte) (*File, error) {
	text, err := textfile.Decode(content)
	if err != nil {
		return nil, err
	}
	f := &File{}
	root, err := f.parse(text)
	if err != nil {
		return nil, err
	}
	var version, kind string
	d := decoder{file: f}
	err = d.fill(root, fields{
		"apiVersion": &version, "kind": &kind, "current-context": &f.Current, "preferences": ignored,
		"extensions": ignored,
		"clusters":   d.entries(&f.clusters, "cluster"), "users": d.entries(&f.users, "user"),
		"contexts": d.entries(&f.contexts, "context"),
	})
	f.Current, kind, version = strings.TrimSpace(f.Current), strings.TrimSpace(kind), strings.TrimSpace(version)
	switch {
	case err != nil:
		if slip := missingSpace(text); slip != "" {
			return nil, errors.New(slip)
		}
		return nil, err
	case kind != "" && !strings.EqualFold(kind, "Config") && kindName.MatchString(kind):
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

// parse returns the first document that is not empty.
func (f *File) parse(text []byte) (*yaml.Node, error) {
	documents := yaml.NewDecoder(bytes.NewReader(text))
	var first *yaml.Node
	for first == nil {
		var document yaml.Node
		switch err := documents.Decode(&document); {
		case errors.Is(err, io.EOF):
			return nil, errors.New("the file is empty")
		case err != nil:
			return parseAsKubectl(text)
		case len(document.Content) > 0 && !yamltree.IsNull(document.Content[0]):
			first = document.Content[0]
		}
	}
	var next yaml.Node
	if documents.Decode(&next) == nil && len(next.Content) > 0 && !yamltree.IsNull(next.Content[0]) {
		f.note(next.Content[0].Line, "a second YAML document is ignored; only the first document is used")
	}
	return first, nil
}

// parseAsKubectl is for what kubectl's parser takes and ours does not. Lines are not known then.
func parseAsKubectl(text []byte) (*yaml.Node, error) {
	var plain any
	if json.Unmarshal(text, &plain) == nil { // YAML does not take all of JSON's escapes
		text, _ = json.Marshal(plain)
	}
	converted, err := kubectls.YAMLToJSON(text)
	if err != nil {
		return nil, syntax(text, err)
	}
	var document yaml.Node
	if err := yaml.Unmarshal(converted, &document); err != nil || len(document.Content) == 0 {
		return nil, errors.New("invalid YAML")
	}
	withoutLines(&document)
	return document.Content[0], nil
}

func withoutLines(n *yaml.Node) {
	n.Line = 0
	for _, c := range n.Content {
		withoutLines(c)
	}
}

func (f *File) note(line int, text string) { f.Notes = append(f.Notes, at(line)+text) }

// at begins a text about a line.
func at(line int) string {
	if line == 0 {
		return ""
	}
	return fmt.Sprintf("line %d: ", line)
}

var (
	parserSays = regexp.MustCompile(`yaml: (?:line (\d+): )?(.*)`)
	// fixedText begins those texts of the parser that quote nothing.
	fixedText = regexp.MustCompile(
		`^(could not find|did not find|found|control characters|mapping (values|keys)|block) `)
	glued  = regexp.MustCompile(`^[\s-]*([a-z][A-Za-z-]*):[^\s:]`)
	tabbed = regexp.MustCompile(`^ *\t\s*[^\s#]`)
)

// syntax words an error of the parser.
func syntax(text []byte, err error) error {
	if slip := missingSpace(text); slip != "" {
		return errors.New(slip)
	}
	if bytes.HasPrefix(bytes.TrimSpace(text), []byte("```")) {
		return errors.New("line 1: unexpected Markdown code fence (```); remove the opening and closing fences")
	}
	for i, line := range bytes.Split(text, []byte("\n")) {
		if tabbed.Match(line) {
			return fmt.Errorf("line %d: indented with a tab; YAML requires spaces", i+1)
		}
	}
	said := parserSays.FindStringSubmatch(err.Error())
	if said == nil || !fixedText.MatchString(said[2]) {
		return errors.New("invalid YAML")
	}
	if said[1] == "" {
		return errors.New(said[2])
	}
	return fmt.Errorf("line %s: %s", said[1], said[2])
}

// missingSpace finds "name:prod", the slip that parsers report somewhere else.
func missingSpace(text []byte) string {
	for i, line := range bytes.Split(text, []byte("\n")) {
		if found := glued.FindSubmatch(line); found != nil && known[string(found[1])] {
			if bytes.HasSuffix(found[0], []byte("\u00A0")) {
				return fmt.Sprintf("line %d: %q has a no-break space (U+00A0) after the colon; replace it with a regular space", i+1,
					found[1])
			}
			return fmt.Sprintf("line %d: %q needs a space after the colon", i+1, found[1])
		}
	}
	return ""
}

// known are the keys that lines of a kubeconfig begin with.
var known = map[string]bool{
	"apiVersion": true, "kind": true, "current-context": true, "clusters": true, "users": true, "contexts": true,
	"cluster": true, "user": true, "context": true,
	"name": true, "namespace": true, "server": true, "certificate-authority-data": true,
	"certificate-authority": true, "insecure-skip-tls-verify": true,
	"tls-server-name": true, "proxy-url": true, "client-certificate-data": true, "client-key-data": true,
	"client-certificate": true, "client-key": true,
	"token": true, "tokenFile": true, "username": true, "password": true, "exec": true, "command": true,
}
