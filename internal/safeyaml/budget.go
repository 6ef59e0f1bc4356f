package safeyaml

import (
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/internal/limits"
)

const (
	// valuesPerDocument accounts for the fixed cost of decoding a document, even an empty one.
	valuesPerDocument = 10
	// escapeBytes is the size of a JSON escape sequence, such as \u003c.
	escapeBytes = 6
	// Values below ordinaryDepth also count with their indentation in kubectl's output, which grows with the square of
	// the depth. Each level indents both an opening and a closing line by four spaces.
	ordinaryDepth       = 50
	indentBytesPerLevel = 8
)

// budget measures the expanded size of one input. Measuring stops at the limits, so its time is bounded too.
type budget struct {
	values, maxValues int
	bytes, maxBytes   int
	// openAnchors has the anchored nodes that contain the node that is being measured.
	openAnchors map[*yaml.Node]bool
	// checksKeys is true if yaml.Node.Decode may read the mappings.
	checksKeys bool
	// hasAliases is true once an alias has been measured.
	hasAliases bool
}

func newBudget(content []byte, maxValues int) *budget {
	return &budget{maxValues: maxValues, maxBytes: len(content) + limits.ExpansionBytes}
}

func (b *budget) add(values, bytes int) error {
	b.values += values
	b.bytes += bytes
	if b.values > b.maxValues {
		return b.tooManyValuesError()
	}
	if b.bytes > b.maxBytes {
		return b.expansionError()
	}
	return nil
}

// addDocument adds a parsed document, with each alias replaced by its value. The value of a merge key counts in full,
// because decoders also read the entries that are overridden.
func (b *budget) addDocument(document *yaml.Node) error {
	if err := b.add(valuesPerDocument, 0); err != nil {
		return err
	}
	b.openAnchors = map[*yaml.Node]bool{}
	return b.addNode(document, 0)
}

func (b *budget) addNode(n *yaml.Node, depth int) error {
	if n.Kind == yaml.AliasNode {
		b.hasAliases = true
		n = n.Alias
	}
	if n.Anchor != "" {
		if b.openAnchors[n] {
			return reject("line %d: an alias refers to itself; remove the alias", n.Line)
		}
		b.openAnchors[n] = true
		defer delete(b.openAnchors, n)
	}

	if err := b.add(1, nodeBytes(n)+indentBytes(depth)); err != nil {
		return err
	}
	if b.checksKeys && n.Kind == yaml.MappingNode {
		if err := b.addKeys(n); err != nil {
			return err
		}
	}
	for _, child := range n.Content {
		if err := b.addNode(child, depth+1); err != nil {
			return err
		}
	}
	return nil
}

// addKeys bounds yaml.Node.Decode, which compares all pairs of keys and creates a message for each equal pair.
func (b *budget) addKeys(mapping *yaml.Node) error {
	const messageBytes = 1 << 10 // This exceeds a message's size, so that the list of messages stays small.
	if len(mapping.Content)/2 > limits.MappingKeys {
		return reject("line %d: a mapping has more than %d keys; remove some keys", mapping.Line, limits.MappingKeys)
	}

	counts := map[string]int{}
	for i := 0; i < len(mapping.Content); i += 2 {
		key := mapping.Content[i]
		if b.add(0, counts[key.Value]*(messageBytes+len(key.Value))) != nil {
			return reject("line %d: too many duplicate keys; use each key once in a mapping", key.Line)
		}
		counts[key.Value]++
	}
	return nil
}

// addJSON adds a valid JSON value.
func (b *budget) addJSON(text []byte) error {
	if err := b.add(valuesPerDocument, escapedBytes(text)); err != nil {
		return err
	}

	depth := 0
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '"':
			i = endOfString(text, i)
		case '}', ']':
			depth--
		case '{', '[':
			depth++
			fallthrough
		case ',', ':':
			if err := b.add(1, indentBytes(depth)); err != nil {
				return err
			}
		}
	}
	return nil
}

// endOfString returns the index of the quote that closes a valid JSON string.
func endOfString(text []byte, start int) int {
	i := start + 1
	for text[i] != '"' {
		if text[i] == '\\' {
			i++
		}
		i++
	}
	return i
}

// nodeBytes returns the size of a node without its children.
func nodeBytes(n *yaml.Node) int {
	size := len(n.HeadComment) + len(n.LineComment) + len(n.FootComment)
	if n.Style&yaml.TaggedStyle != 0 {
		size += len(n.Tag)
	}
	if strings.HasSuffix(n.Tag, "binary") { // Each decoded byte may need an escape sequence.
		return size + escapeBytes*len(n.Value)
	}
	return size + escapedBytes(n.Value)
}

// escapedBytes returns the size of a text with the long escape sequences of encoding/json.
func escapedBytes[T string | []byte](text T) int {
	const (
		controls   uint64 = 1<<' ' - 1
		whitespace uint64 = 1<<'\n' | 1<<'\r' | 1<<'\t'
		markup     uint64 = 1<<'<' | 1<<'>' | 1<<'&'
		escaped           = (controls &^ whitespace) | markup
	)
	escapes := 0
	for i := range len(text) {
		escapes += int((escaped >> text[i]) & 1)
	}
	return len(text) + escapes*(escapeBytes-1)
}

func indentBytes(depth int) int {
	return max(depth-ordinaryDepth, 0) * indentBytesPerLevel
}
