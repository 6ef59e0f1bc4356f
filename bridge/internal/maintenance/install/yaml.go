package install

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"strconv"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/internal/textfile"
	"github.com/fairlead/fairlead/internal/yamltree"
)

// The functions in this file edit YAML trees in place, which preserves comments, key order and style. The functions
// that only read a tree accept a nil node.

func parseYAML(content []byte) (documents []*yaml.Node, err error) {
	for decoder := yaml.NewDecoder(bytes.NewReader(content)); ; {
		document := &yaml.Node{}
		if err := decoder.Decode(document); errors.Is(err, io.EOF) {
			return documents, nil
		} else if err != nil {
			return nil, err
		}
		if !yamltree.IsNull(rootNode(document)) {
			documents = append(documents, document)
		}
	}
}

// parseUserYAML parses a stream of mappings. Its errors quote no values, because the file may contain secrets.
func parseUserYAML(name string, content []byte) ([]*yaml.Node, error) {
	if _, err := textfile.ParseYAMLDocuments(name, content); err != nil {
		return nil, err
	}
	content, err := textfile.DecodeFile(name, content)
	if err != nil {
		return nil, err
	}
	documents, err := parseYAML(content)
	if err != nil {
		// Package textfile tolerates no-break spaces around keys, but kustomize and Halyard do not.
		if before, _, found := bytes.Cut(content, []byte("\u00A0")); found {
			return nil, fmt.Errorf("%s:%d: the line contains a no-break space; replace it with a regular space", name,
				1+bytes.Count(before, []byte("\n")))
		}
		return nil, fmt.Errorf("%s is not valid YAML", name)
	}
	for _, document := range documents {
		if rootNode(document).Kind != yaml.MappingNode {
			return nil, fmt.Errorf("%s:%d: expected a YAML mapping", name, rootNode(document).Line)
		}
		if err := yamltree.CheckAliases(rootNode(document), maxYAMLValues); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
	}
	return documents, nil
}

// checkDuplicateKeys returns an error if a mapping has a duplicate key. Fairlead's settings would be merged into the
// first occurrence, and the second occurrence would then override them.
func checkDuplicateKeys(name string, document *yaml.Node) (err error) {
	walkNodes(document, func(n *yaml.Node) {
		seen := map[string]bool{}
		for i := 0; n.Kind == yaml.MappingNode && i < len(n.Content); i += 2 {
			key := n.Content[i]
			if seen[key.Value] && err == nil {
				err = invalidOptionf("--base: %s:%d: duplicate key %q; combine the two entries", name, key.Line, key.Value)
			}
			seen[key.Value] = true
		}
	})
	return err
}

// encodeYAML indents by two spaces. With compactLists, the dash of a list item is not indented.
func encodeYAML(documents []*yaml.Node, compactLists bool) ([]byte, error) {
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

func newDocument() *yaml.Node {
	return &yaml.Node{Kind: yaml.DocumentNode, Content: []*yaml.Node{mappingNode()}}
}

// rootNode returns the top-level node of a document. If n is not a document, it returns n.
func rootNode(n *yaml.Node) *yaml.Node {
	if n != nil && n.Kind == yaml.DocumentNode {
		return n.Content[0]
	}
	return n
}

func scalarNode(value string) *yaml.Node {
	n := &yaml.Node{}
	n.SetString(value)
	return n
}

// quotedScalar returns a double-quoted string node. The quotes prevent YAML 1.1 parsers, such as those of Kubernetes
// and Spring, from reading a value like "no" as a boolean.
func quotedScalar(value string) *yaml.Node {
	n := scalarNode(value)
	n.Style = yaml.DoubleQuotedStyle
	return n
}

func numberNode(value int64) *yaml.Node {
	return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!int", Value: strconv.FormatInt(value, 10)}
}

func listNode(values ...string) *yaml.Node {
	n := &yaml.Node{Kind: yaml.SequenceNode, Style: yaml.FlowStyle}
	for _, value := range values {
		n.Content = append(n.Content, scalarNode(value))
	}
	return n
}

// mappingNode returns a mapping of alternating keys and string values.
func mappingNode(pairs ...string) *yaml.Node {
	n := listNode(pairs...)
	n.Kind, n.Style = yaml.MappingNode, 0
	return n
}

func withFlowStyle(n *yaml.Node) *yaml.Node {
	n.Style = yaml.FlowStyle
	return n
}

// mappingEntries iterates over a mapping, including the entries that it merges with "<<". It follows aliases.
func mappingEntries(n *yaml.Node) iter.Seq2[string, *yaml.Node] {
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

// nodeAt returns the node at a path of nested keys, or nil if there is none.
func nodeAt(n *yaml.Node, path ...string) *yaml.Node {
	if len(path) == 0 {
		return n
	}
	for key, value := range mappingEntries(n) {
		if key == path[0] {
			return nodeAt(value, path[1:]...)
		}
	}
	return nil
}

// scalarAt returns the scalar at a path of keys, or "".
func scalarAt(n *yaml.Node, path ...string) string {
	if n = nodeAt(n, path...); n == nil || yamltree.IsNull(n) {
		return ""
	}
	return yamltree.ResolveAlias(n).Value
}

func listItems(n *yaml.Node) []*yaml.Node {
	if n == nil || n.Kind != yaml.SequenceNode {
		return nil
	}
	return n.Content
}

// itemName returns the value that identifies an item of a list.
func itemName(item *yaml.Node) string {
	item = yamltree.ResolveAlias(item)
	return scalarAt(item, "name") + scalarAt(item, "id") + scalarAt(item)
}

// findItem returns the list item with the given name, or nil if there is none.
func findItem(n *yaml.Node, name string) *yaml.Node {
	for _, item := range listItems(n) {
		if itemName(item) == name {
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

func setKey(n *yaml.Node, key string, value *yaml.Node) {
	if i := keyIndex(n, key); i >= 0 {
		n.Content[i+1] = value
		return
	}
	if len(n.Content) == 0 {
		n.Style = 0 // Switch to block style, because Halyard writes an empty section in flow style as {}.
	}
	n.Content = append(n.Content, scalarNode(key), value)
}

func removeKeys(n *yaml.Node, keys ...string) {
	for _, key := range keys {
		if i := keyIndex(n, key); i >= 0 {
			n.Content = slices.Delete(n.Content, i, i+2)
		}
	}
}

// ensureMapping returns the mapping at a path of keys, and creates it if necessary.
func ensureMapping(n *yaml.Node, path ...string) *yaml.Node {
	for _, key := range path {
		n = ensureChildNode(n, key, yaml.MappingNode)
	}
	return n
}

func ensureChildNode(n *yaml.Node, key string, kind yaml.Kind) *yaml.Node {
	value := nodeAt(n, key)
	if value == nil || value.Kind != kind {
		value = &yaml.Node{Kind: kind}
		setKey(n, key, value)
	}
	return value
}

// putItem adds an item to the list under a key, or replaces the item that has the same name.
func putItem(n *yaml.Node, key string, item *yaml.Node) {
	sequence := ensureChildNode(n, key, yaml.SequenceNode)
	if len(sequence.Content) == 0 {
		sequence.Style = 0
	}
	i := slices.IndexFunc(sequence.Content, func(other *yaml.Node) bool { return itemName(other) == itemName(item) })
	if i < 0 {
		sequence.Content = append(sequence.Content, item)
		return
	}
	if item.HeadComment == "" {
		item.HeadComment = sequence.Content[i].HeadComment
	}
	sequence.Content[i] = item
}

// removeItems removes named items from the list under a key, and removes the key if no item remains.
func removeItems(n *yaml.Node, key string, names ...string) {
	sequence := nodeAt(n, key)
	if len(listItems(sequence)) == 0 {
		return
	}
	sequence.Content = slices.DeleteFunc(sequence.Content,
		func(item *yaml.Node) bool { return slices.Contains(names, itemName(item)) })
	if len(sequence.Content) == 0 {
		removeKeys(n, key)
	}
}

// walkNodes calls visit for n and for every node below it. It does not follow aliases.
func walkNodes(n *yaml.Node, visit func(*yaml.Node)) {
	visit(n)
	for _, below := range n.Content {
		walkNodes(below, visit)
	}
}

// cloneNode returns a deep copy in which aliases and merge keys are expanded, so that an edit affects only one place.
func cloneNode(n *yaml.Node) *yaml.Node {
	copied := *yamltree.ResolveAlias(n)
	original := copied
	copied.Anchor, copied.Content = "", nil
	if copied.Kind == yaml.MappingNode {
		keys, _ := yamltree.MappingEntries(&original, yamltree.CaseSensitive)
		for _, key := range keys {
			copied.Content = append(copied.Content, cloneNode(key.Key), cloneNode(key.Value))
		}
		return &copied
	}
	for _, below := range original.Content {
		copied.Content = append(copied.Content, cloneNode(below))
	}
	return &copied
}

// mergeMappings adds the settings of one mapping to another. Lists are merged by name, and other values are replaced.
func mergeMappings(into, from *yaml.Node) {
	for i := 0; i < len(from.Content); i += 2 {
		key, value := from.Content[i], from.Content[i+1]
		switch {
		case nodeAt(into, key.Value) == nil:
			setKey(into, key.Value, cloneNode(value))
			into.Content[len(into.Content)-2] = cloneNode(key)
		case value.Kind == yaml.MappingNode:
			mergeMappings(ensureMapping(into, key.Value), value)
		case value.Kind == yaml.SequenceNode:
			for _, item := range value.Content {
				putItem(into, key.Value, cloneNode(item))
			}
		default:
			setKey(into, key.Value, cloneNode(value))
		}
	}
}
