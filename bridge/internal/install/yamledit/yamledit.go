// Package yamledit edits YAML trees in place, which preserves comments, key order and style. The functions that only
// read a tree accept a nil node.
package yamledit

import (
	"bytes"
	"cmp"
	"fmt"
	"io/fs"
	"iter"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/internal/safeyaml"
	"github.com/fairlead/fairlead/internal/textfile"
	"github.com/fairlead/fairlead/internal/yamltree"
)

// Parse returns the documents of a stream that are not empty.
func Parse(content []byte) (documents []*yaml.Node, err error) {
	all, err := safeyaml.Parse(content)
	if err != nil {
		return nil, err
	}
	for _, document := range all {
		if !yamltree.IsNull(Root(document)) {
			documents = append(documents, document)
		}
	}
	return documents, nil
}

// ParseUserFile parses a stream of mappings. Its errors quote no values, because the file may contain secrets.
func ParseUserFile(name string, content []byte) ([]*yaml.Node, error) {
	if _, err := textfile.ParseYAMLDocuments(name, content); err != nil {
		return nil, err
	}
	content, err := textfile.DecodeFile(name, content)
	if err != nil {
		return nil, err
	}
	documents, err := Parse(content)
	if err != nil {
		// Package textfile tolerates no-break spaces around keys, but kustomize and Halyard do not.
		if before, _, found := bytes.Cut(content, []byte("\u00A0")); found {
			return nil, fmt.Errorf("%s:%d: the line contains a no-break space; replace it with a regular space", name,
				1+bytes.Count(before, []byte("\n")))
		}
		return nil, fmt.Errorf("%s is not valid YAML", name)
	}
	for _, document := range documents {
		if Root(document).Kind != yaml.MappingNode {
			return nil, fmt.Errorf("%s:%d: expected a YAML mapping", name, Root(document).Line)
		}
	}
	return documents, nil
}

// Encode indents by two spaces. With compactLists, the dash of a list item is not indented.
func Encode(documents []*yaml.Node, compactLists bool) ([]byte, error) {
	var out bytes.Buffer
	encoder := yaml.NewEncoder(&out)
	encoder.SetIndent(2)
	if compactLists {
		encoder.CompactSeqIndent()
	}
	for _, document := range documents {
		if err := encoder.Encode(document); err != nil {
			return nil, err
		}
	}
	err := encoder.Close()
	return out.Bytes(), err
}

func NewDocument() *yaml.Node {
	return &yaml.Node{Kind: yaml.DocumentNode, Content: []*yaml.Node{Mapping()}}
}

// Root returns the top-level node of a document. If n is not a document, it returns n.
func Root(n *yaml.Node) *yaml.Node {
	if n != nil && n.Kind == yaml.DocumentNode {
		return n.Content[0]
	}
	return n
}

func Scalar(value string) *yaml.Node {
	n := &yaml.Node{}
	n.SetString(value)
	return n
}

// Quoted returns a double-quoted string node. The quotes prevent YAML 1.1 parsers, such as those of Kubernetes
// and Spring, from reading a value like "no" as a boolean.
func Quoted(value string) *yaml.Node {
	n := Scalar(value)
	n.Style = yaml.DoubleQuotedStyle
	return n
}

func Number(value int64) *yaml.Node {
	return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!int", Value: strconv.FormatInt(value, 10)}
}

func List(values ...string) *yaml.Node {
	n := &yaml.Node{Kind: yaml.SequenceNode, Style: yaml.FlowStyle}
	for _, value := range values {
		n.Content = append(n.Content, Scalar(value))
	}
	return n
}

// Mapping returns a mapping of alternating keys and string values.
func Mapping(pairs ...string) *yaml.Node {
	n := List(pairs...)
	n.Kind, n.Style = yaml.MappingNode, 0
	return n
}

func WithFlowStyle(n *yaml.Node) *yaml.Node {
	n.Style = yaml.FlowStyle
	return n
}

// Entries iterates over a mapping, including the entries that it merges with "<<". It follows aliases.
func Entries(n *yaml.Node) iter.Seq2[string, *yaml.Node] {
	return func(yield func(string, *yaml.Node) bool) {
		if n == nil || n.Kind != yaml.MappingNode {
			return
		}
		keys, _ := yamltree.MappingEntries(n, yamltree.CaseSensitive)
		for _, key := range keys {
			if !yield(key.Key.Value, key.Value) {
				return
			}
		}
	}
}

// Get returns the node at a path of nested keys, or nil if there is none.
func Get(n *yaml.Node, path ...string) *yaml.Node {
	if len(path) == 0 {
		return n
	}
	for key, value := range Entries(n) {
		if key == path[0] {
			return Get(value, path[1:]...)
		}
	}
	return nil
}

// GetString returns the scalar at a path of keys, or "".
func GetString(n *yaml.Node, path ...string) string {
	if n = Get(n, path...); n == nil || yamltree.IsNull(n) {
		return ""
	}
	return yamltree.ResolveAlias(n).Value
}

func Items(n *yaml.Node) []*yaml.Node {
	if n == nil || n.Kind != yaml.SequenceNode {
		return nil
	}
	return n.Content
}

// ItemName returns the value that identifies an item of a list.
func ItemName(item *yaml.Node) string {
	item = yamltree.ResolveAlias(item)
	return GetString(item, "name") + GetString(item, "id") + GetString(item)
}

// FindItem returns the list item with the given name, or nil if there is none.
func FindItem(n *yaml.Node, name string) *yaml.Node {
	for _, item := range Items(n) {
		if ItemName(item) == name {
			return yamltree.ResolveAlias(item)
		}
	}
	return nil
}

func keyIndex(n *yaml.Node, key string) int {
	for i := 0; n != nil && n.Kind == yaml.MappingNode && i < len(n.Content); i += 2 {
		if n.Content[i].Value == key {
			return i
		}
	}
	return -1
}

// Set adds a key to a mapping, or replaces its value.
func Set(n *yaml.Node, key string, value *yaml.Node) {
	if i := keyIndex(n, key); i >= 0 {
		n.Content[i+1] = value
		return
	}
	if len(n.Content) == 0 {
		n.Style = 0 // Switch to block style, because Halyard writes an empty section in flow style as {}.
	}
	n.Content = append(n.Content, Scalar(key), value)
}

func RemoveKeys(n *yaml.Node, keys ...string) {
	for _, key := range keys {
		if i := keyIndex(n, key); i >= 0 {
			n.Content = slices.Delete(n.Content, i, i+2)
		}
	}
}

// EnsureMapping returns the mapping at a path of keys, and creates it if necessary.
func EnsureMapping(n *yaml.Node, path ...string) *yaml.Node {
	for _, key := range path {
		n = ensureChildNode(n, key, yaml.MappingNode)
	}
	return n
}

func ensureChildNode(n *yaml.Node, key string, kind yaml.Kind) *yaml.Node {
	value := Get(n, key)
	if value == nil || value.Kind != kind {
		value = &yaml.Node{Kind: kind}
		Set(n, key, value)
	}
	return value
}

// PutItem adds an item to the list under a key, or replaces the item that has the same name.
func PutItem(n *yaml.Node, key string, item *yaml.Node) {
	sequence := ensureChildNode(n, key, yaml.SequenceNode)
	if len(sequence.Content) == 0 {
		sequence.Style = 0
	}
	i := slices.IndexFunc(sequence.Content, func(other *yaml.Node) bool { return ItemName(other) == ItemName(item) })
	if i < 0 {
		sequence.Content = append(sequence.Content, item)
		return
	}
	item.HeadComment = cmp.Or(item.HeadComment, sequence.Content[i].HeadComment)
	sequence.Content[i] = item
}

// RemoveItems removes named items from the list under a key, and removes the key if no item remains.
func RemoveItems(n *yaml.Node, key string, names ...string) {
	sequence := Get(n, key)
	if len(Items(sequence)) == 0 {
		return
	}
	sequence.Content = slices.DeleteFunc(sequence.Content,
		func(item *yaml.Node) bool { return slices.Contains(names, ItemName(item)) })
	if len(sequence.Content) == 0 {
		RemoveKeys(n, key)
	}
}

// Walk calls visit for n and for every node below it. It does not follow aliases.
func Walk(n *yaml.Node, visit func(*yaml.Node)) {
	visit(n)
	for _, below := range n.Content {
		Walk(below, visit)
	}
}

// Clone returns a deep copy in which aliases and merge keys are expanded, so that an edit affects only one place.
func Clone(n *yaml.Node) *yaml.Node {
	copied := *yamltree.ResolveAlias(n)
	original := copied
	copied.Anchor, copied.Content = "", nil
	if copied.Kind == yaml.MappingNode {
		keys, _ := yamltree.MappingEntries(&original, yamltree.CaseSensitive)
		for _, key := range keys {
			copied.Content = append(copied.Content, Clone(key.Key), Clone(key.Value))
		}
		return &copied
	}
	for _, below := range original.Content {
		copied.Content = append(copied.Content, Clone(below))
	}
	return &copied
}

// MergeMappings adds the settings of one mapping to another. Lists are merged by name, and other values are replaced.
func MergeMappings(into, from *yaml.Node) {
	for i := 0; i < len(from.Content); i += 2 {
		key, value := from.Content[i], from.Content[i+1]
		switch {
		case Get(into, key.Value) == nil:
			Set(into, key.Value, Clone(value))
			into.Content[len(into.Content)-2] = Clone(key)
		case value.Kind == yaml.MappingNode:
			MergeMappings(EnsureMapping(into, key.Value), value)
		case value.Kind == yaml.SequenceNode:
			for _, item := range value.Content {
				PutItem(into, key.Value, Clone(item))
			}
		default:
			Set(into, key.Value, Clone(value))
		}
	}
}

// EditString parses the string value of n as a YAML document, calls edit on the document, and writes the result
// back to n. Such strings hold the patches in a kustomization or a ConfigMap.
func EditString(n *yaml.Node, edit func(*yaml.Node)) error {
	documents, err := Parse([]byte(n.Value))
	if err != nil || len(documents) != 1 {
		return fmt.Errorf("embedded patch on line %d: %w", n.Line, cmp.Or(err, fs.ErrInvalid))
	}
	edit(Root(documents[0]))
	content, err := Encode(documents, false)
	n.Value = string(content)
	return err
}

// Append adds items to the list under a key.
func Append(n *yaml.Node, key string, items ...*yaml.Node) {
	sequence := ensureChildNode(n, key, yaml.SequenceNode)
	sequence.Content = append(sequence.Content, items...)
}

// CheckDuplicateKeys returns an error if a mapping has a duplicate key. Fairlead's settings would be merged into the
// first occurrence, and the second occurrence would then override them.
func CheckDuplicateKeys(name string, document *yaml.Node) (err error) {
	Walk(document, func(n *yaml.Node) {
		seen := map[string]bool{}
		for i := 0; n.Kind == yaml.MappingNode && i < len(n.Content); i += 2 {
			key := n.Content[i]
			if seen[key.Value] && err == nil {
				err = fmt.Errorf("%s:%d: duplicate key %q; combine the two entries", name, key.Line, key.Value)
			}
			seen[key.Value] = true
		}
	})
	return err
}

// Prune removes the nodes below n that match, and the parents that this leaves empty. It reports whether any matched.
// name is the dotted path of a node; a list item has the name of its list.
func Prune(n *yaml.Node, name string, matches func(name string, n *yaml.Node) bool) (changed bool) {
	if count := len(Items(n)); count > 0 {
		n.Content = slices.DeleteFunc(n.Content, func(item *yaml.Node) bool { return matches(name, item) })
		return len(n.Content) < count
	}
	for key, value := range Entries(n) {
		below := strings.TrimPrefix(name+"."+key, ".")
		if isMatch := matches(below, value); isMatch || Prune(value, below, matches) {
			if changed = true; isMatch || len(value.Content) == 0 {
				RemoveKeys(n, key)
			}
		}
	}
	return changed
}
