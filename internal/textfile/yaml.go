package textfile

import (
	"bytes"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/internal/safeyaml"
)

// ParseYAMLDocument returns the root node of a YAML file with one document, or nil if the file is empty. It ignores
// empty documents, such as the one after a trailing "---". file is used only in errors.
func ParseYAMLDocument(file string, content []byte) (*yaml.Node, error) {
	documents, err := ParseYAMLDocuments(file, content)
	switch {
	case err != nil || len(documents) == 0:
		return nil, err
	case len(documents) > 1:
		return nil, &Error{File: file, Line: documents[1].Line, Cause: "multiple YAML documents are not supported; merge them into one"}
	}
	return documents[0], nil
}

// ParseYAMLDocuments returns the root node of each non-empty document in a YAML file. Invalid UTF-8 is an error, except
// in YAML comments.
func ParseYAMLDocuments(file string, content []byte) ([]*yaml.Node, error) {
	text, err := toUTF8(content)
	if textErr, ok := err.(*Error); ok { //nolint:errorlint // toUTF8 wraps nothing
		textErr.File = file
		return nil, textErr
	}
	text = normalizeLines(text)
	hasInvalidUTF8 := !utf8.Valid(text)
	if hasInvalidUTF8 {
		text = bytes.ToValidUTF8(text, []byte(string(utf8.RuneError)))
	}
	text = replaceNoBreakSpaces(text)
	parsed, err := safeyaml.Parse(text)
	if safeyaml.IsRejection(err) {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	if err != nil {
		return nil, syntaxError(file, text, err)
	}
	var documents []*yaml.Node
	for _, document := range parsed {
		root := document.Content[0]
		if line := firstInvalidLine(document); hasInvalidUTF8 && line > 0 {
			return nil, &Error{File: file, Line: line, Cause: invalidUTF8Message}
		}
		if root.Kind != yaml.ScalarNode || root.Tag != "!!null" {
			documents = append(documents, root)
		}
	}
	return documents, nil
}

// firstInvalidLine returns the first line on which a key or value contains U+FFFD, or 0 if there is none.
func firstInvalidLine(n *yaml.Node) int {
	if strings.ContainsRune(n.Value+n.Anchor, utf8.RuneError) {
		return n.Line
	}
	for _, child := range n.Content {
		if line := firstInvalidLine(child); line > 0 {
			return line
		}
	}
	return 0
}

const noBreakSpace = "\u00A0"

var keyWithNoBreakSpace = regexp.MustCompile(`^([\s\x{A0}]*(?:-[\s\x{A0}]+)*[\w.-]+:)[ \x{A0}]*\x{A0}[ \x{A0}]*`)

// replaceNoBreakSpaces replaces the no-break spaces before and after keys, which come from copying a web page. It keeps
// other no-break spaces, because they may be part of a value.
func replaceNoBreakSpaces(text []byte) []byte {
	if !bytes.Contains(text, []byte(noBreakSpace)) {
		return text
	}
	var clean strings.Builder
	for line := range strings.Lines(string(text)) {
		line = keyWithNoBreakSpace.ReplaceAllString(line, "$1 ")
		indent := len(line) - len(strings.TrimLeft(line, " "+noBreakSpace))
		clean.WriteString(strings.ReplaceAll(line[:indent], noBreakSpace, " "))
		clean.WriteString(line[indent:])
	}
	return []byte(clean.String())
}

var errorLinePattern = regexp.MustCompile(`^yaml: line (\d+): `)

// syntaxError converts a YAML parser error to one that names the cause if possible. It checks the adjacent lines too,
// because the parser's line number can be off by one and its message does not mention invisible characters.
func syntaxError(file string, text []byte, err error) error {
	if strings.Contains(err.Error(), "unknown anchor") { // The parser quotes the value, which can be a password.
		return &Error{File: file, Cause: `invalid YAML: unknown anchor; quote values that start with "*"`}
	}
	line := 1
	if match := errorLinePattern.FindStringSubmatch(err.Error()); match != nil {
		line, _ = strconv.Atoi(match[1]) // The pattern matches only digits.
	}
	for _, near := range []int{line, line + 1, line - 1} {
		if cause := diagnoseLine(lineAt(text, near)); cause != "" {
			return &Error{File: file, Line: near, Cause: "invalid YAML: " + cause}
		}
	}
	return fmt.Errorf("%s: invalid YAML: %w", file, err)
}

// lineAt returns a line of a text, or "" if there is no such line. The first line has the number 1.
func lineAt(text []byte, number int) string {
	for line := range bytes.Lines(text) {
		number--
		if number == 0 {
			return string(line)
		}
	}
	return ""
}

// diagnoseLine returns the reason why a line that looks correct is invalid, or "" if it finds none.
func diagnoseLine(line string) string {
	indent := line[:len(line)-len(strings.TrimLeft(line, " \t"))]
	switch {
	case strings.Contains(indent, "\t"):
		return "the line is indented with a tab; use spaces"
	case strings.HasPrefix(line[len(indent):], "```"):
		return "the line is a Markdown code fence; remove it"
	case strings.Contains(line, noBreakSpace):
		return "the line contains a no-break space, which is common in text copied from web pages; replace it with a regular space"
	}
	return ""
}
