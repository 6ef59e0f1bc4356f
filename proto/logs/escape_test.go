package logs_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"maps"
	"strings"
	"testing"
	"unicode"

	"github.com/fairlead/fairlead/proto/logs"
)

// maliciousText is what a name, label or API server error could contain: forged log lines, color and title escape
// sequences, non-ASCII control characters and a right-to-left override.
const maliciousText = "x\r\nlevel=ERROR msg=owned\n{\"level\":\"ERROR\"}" +
	"\x1b[31m\x1b]0;owned\x07\u009b31m\u202e\u2028\U000e0041\x7f"

func TestLogger_EscapesUntrustedText(t *testing.T) {
	for _, text := range []bool{true, false} {
		for name, input := range map[string]string{"much": maliciousText, "DEL alone": "a\x7fb",
			"CSI alone": "a\u009bb"} {
			var out bytes.Buffer
			log := logs.New(&out, logs.Options{Text: text})
			log.With("account", input).Warn("object "+input, "name", input, "labels", map[string]string{input: input},
				"error", errors.New(input), input, input)
			line := strings.TrimSuffix(out.String(), "\n")
			if i := strings.IndexFunc(line, func(r rune) bool { return r != ' ' && !unicode.IsPrint(r) }); i >= 0 {
				t.Errorf("text %t, %s: %q", text, name, line[max(0, i-20):min(len(line), i+20)])
			}
			var decoded map[string]any
			if text {
				continue
			}
			if err := json.Unmarshal([]byte(line), &decoded); err != nil || decoded["name"] != input {
				t.Errorf("%s comes back as %q: %v", name, decoded["name"], err)
			}
		}
	}
}

func TestLegible_EscapesControlCharacters(t *testing.T) {
	if got := logs.EscapeControlCharacters("one\r\n\ttwo\x1b[31m\rthree"); got != "one\n two\\u001b[31m\\u000dthree" {
		t.Errorf("%q", got)
	}
}

func TestJSON_EscapesWithoutChangingValues(t *testing.T) {
	document, err := json.MarshalIndent(map[string]string{"text": maliciousText + "ä\u0085\u009b\u202e\U000e0001"}, "",
		" ")
	if err != nil {
		t.Fatal(err)
	}
	escaped := logs.JSON(document)
	var before, after map[string]string
	if json.Unmarshal(document, &before) != nil || json.Unmarshal(escaped, &after) != nil ||
		!maps.Equal(before, after) {
		t.Errorf("%q became %q", before, after)
	}
	if i := strings.IndexFunc(string(escaped), func(r rune) bool { return r != '\n' && !unicode.IsPrint(r) }); i >= 0 {
		t.Errorf("output contains control characters: %q", escaped)
	}
}
