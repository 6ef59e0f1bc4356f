package textfile

import (
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

func TestDocument_AcceptsFormattingVariants(t *testing.T) {
	for form, content := range map[string]string{
		"plain":                                "a:\n  b: c d\n",
		"Windows' line ends and a mark":        "\uFEFFa:\r\n  b: c d\r\n",
		"document start marker":                "---\na:\n  b: c d\n",
		"empty documents around it":            "---\n# none\n---\na:\n  b: c d\n---\n",
		"document end marker":                  "a:\n  b: c d\n...\n",
		"a comment in an old code page":        "a: # f\xfcr alle\n  b: c d\n",
		"no-break spaces before and after key": "a:\n\u00A0\u00A0b:\u00A0c d\n",
		"a comment where a value was":          "a:\n  b: c d # once e\n",
	} {
		root, err := ParseYAMLDocument("f.yml", []byte(content))
		if err != nil {
			t.Errorf("%s: %v", form, err)
			continue
		}
		var got map[string]map[string]string
		if err := root.Decode(&got); err != nil || len(got) != 1 || len(got["a"]) != 1 || got["a"]["b"] != "c d" {
			t.Errorf("%s: %v %v", form, got, err)
		}
	}
}

func TestDocument_ReturnsNilForEmptyFile(t *testing.T) {
	for _, content := range []string{"", "\uFEFF", "# nothing\n", "---\n---\n", "null\n", "~", "\xFF\xFE"} {
		if root, err := ParseYAMLDocument("f.yml", []byte(content)); root != nil || err != nil {
			t.Errorf("%q: %v %v", content, root, err)
		}
	}
}

func TestDocument_ReportsLineAndCause(t *testing.T) {
	for content, want := range map[string]string{
		"a:\n\tb: 1\n":              "f.yml:2: invalid YAML: the line is indented with a tab; use spaces",
		"a:\n  b: 1\n\tc: 2\n":      "f.yml:3: invalid YAML: the line is indented with a tab",
		"```yaml\na: b\n```\n":      "f.yml:1: invalid YAML: the line is a Markdown code fence",
		"a: b\n```\n":               "f.yml:2: invalid YAML: the line is a Markdown code fence",
		"a: b\n---\nc: d\n":         "f.yml:3: multiple YAML documents are not supported; merge them into one",
		"a: b\n---\n: :\n- x\n":     "f.yml: invalid YAML: ",
		"a: b\nc: f\xfcr alle\n":    "f.yml:2: invalid UTF-8",
		"\xFF\xFEa\x00:":            "f.yml: the file ends in the middle of a character",
		"a: b\nc: [d\n":             "f.yml: invalid YAML: yaml: line ",
		"\"a b\":\u00A0c\n- d: e\n": "f.yml:1: invalid YAML: the line contains a no-break space",
	} {
		if _, err := ParseYAMLDocument("f.yml", []byte(content)); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%q:\n %v, want\n %s", content, err, want)
		}
	}
}

func TestDocument_KeepsNoBreakSpaceInValue(t *testing.T) {
	root, err := ParseYAMLDocument("f", []byte("a: \"b:\u00A0c\u00A0d\"\n"))
	if err != nil || root.Kind != yaml.MappingNode || root.Content[1].Value != "b:\u00A0c\u00A0d" {
		t.Error(root, err)
	}
}

func FuzzADocumentIsReadOrRefused(f *testing.F) {
	f.Add([]byte("a:\n\u00A0b: [*a]\n---\n\xff"))
	f.Fuzz(func(_ *testing.T, content []byte) { _, _ = ParseYAMLDocuments("f", content) })
}

func TestParseYAMLDocument_OmitsUnknownAnchor(t *testing.T) {
	_, err := ParseYAMLDocument("f.yml", []byte("password: *hunter2"))
	if err == nil || strings.Contains(err.Error(), "hunter2") || !strings.Contains(err.Error(), "quote") {
		t.Error(err)
	}
}
