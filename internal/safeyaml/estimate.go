package safeyaml

import (
	"bytes"
	"regexp"

	"github.com/fairlead/fairlead/internal/limits"
)

// This file bounds the cost of parsing a text. A parser builds its whole tree before that tree can be measured, and
// needs about 160 bytes for a node that takes one or two bytes of text.

const (
	maxEstimatedNodes = limits.ConfigurationValues
	// maxTrackedAnchors limits the memory of mayHaveAliases.
	maxTrackedAnchors = 1000
)

var tagDirectivePattern = regexp.MustCompile(`%TAG[ \t]+![^\n]*`)

// checkText returns an upper bound for the nodes of a text, or an error if the text is not safe to parse.
func checkText(text []byte) (nodes int, err error) {
	text = narrowUTF16(text)
	nodes = estimateNodes(text)
	if nodes > maxEstimatedNodes {
		return 0, errTooDense
	}
	return nodes, checkTagDirectives(text)
}

// estimateNodes returns an upper bound for the nodes of a text. Each node below the root needs an indicator. The
// indicators in strings count too, because only a parser knows where a string ends.
func estimateNodes(text []byte) int {
	const pair = 2
	nodes := pair // These are the document and its root.
	nodesPerComma := 0
	for i, c := range text {
		switch c {
		case ':', '?':
			nodes += pair
		case '[':
			nodes++
			nodesPerComma = max(nodesPerComma, 1)
		case '{': // An entry of a flow mapping needs no colon.
			nodes += pair
			nodesPerComma = pair
		case ',':
			nodes += nodesPerComma
		case '-':
			nodes += nodesOfDash(text, i)
		case '#': // The parser keeps a record of each comment.
			if i == 0 || text[i-1] != '#' {
				nodes += pair
			}
		}
	}
	return nodes
}

// nodesOfDash returns the number of nodes that the dash at an index can start.
func nodesOfDash(text []byte, i int) int {
	isInWord := i+1 < len(text) && text[i+1] > ' ' && text[i+1] <= '~'
	if isInWord {
		return 0
	}
	if mayStartDocument := i > 0 && text[i-1] == '-'; mayStartDocument {
		return 2
	}
	return 1
}

// checkTagDirectives bounds the size of tags. A parser copies a directive's prefix into each tag that uses it.
func checkTagDirectives(text []byte) error {
	tags := int64(bytes.Count(text, []byte("!")))
	var prefixBytes int64
	for {
		match := tagDirectivePattern.FindIndex(text)
		if match == nil {
			return nil
		}
		prefixBytes += int64(match[1] - match[0])
		if prefixBytes*tags > limits.ExpansionBytes {
			return errTagDirectives
		}
		text = text[match[1]:]
	}
}

// mayHaveAliases reports whether a name follows both a "&" and a later "*".
func mayHaveAliases(text []byte) bool {
	text = narrowUTF16(text)
	anchors := map[string]bool{}
	for i, c := range text {
		if c != '&' && c != '*' {
			continue
		}
		name := anchorName(text[i+1:])
		if c == '&' && len(name) > 0 {
			anchors[string(name)] = true
		}
		isAlias := c == '*' && anchors[string(name)]
		if isAlias || len(anchors) > maxTrackedAnchors {
			return true
		}
	}
	return false
}

// anchorName returns the name at the start of a text.
func anchorName(text []byte) []byte {
	const nameCharacters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-"
	rest := bytes.TrimLeft(text, nameCharacters)
	return text[:len(text)-len(rest)]
}

const byteOrderMark = "\uFEFF"

// hasInnerByteOrderMark reports whether a byte-order mark follows the start of a text. The parsers skip other
// characters while such a mark is at the start of their buffer, so two parsers can find different structures.
func hasInnerByteOrderMark(text []byte) bool {
	return bytes.LastIndex(narrowUTF16(text), []byte(byteOrderMark)) > 0
}
