package kubeconfig

import (
	"strings"
	"testing"
)

func TestParseToken_RemovesWhitespaceAndRejectsInvalidInput(t *testing.T) {
	for _, content := range []string{"s3cret.token", "s3cret.token\n", "\uFEFFs3cret.token\r\n", "s3cret\n.token\n",
		"s3cret .token", "\ts3cret.token  "} {
		if got, err := ParseToken([]byte(content)); err != nil || got != "s3cret.token" {
			t.Errorf("%q: %q %v", content, got, err)
		}
	}
	for content, want := range map[string]string{
		"Bearer s3cret": `unexpected "Bearer" prefix`, "s3cret\u200b": "U+200B at position 7", "s3\x00cret": "U+0000",
		"s3cret\xff": "invalid UTF-8",
	} {
		if _, err := ParseToken([]byte(content)); err == nil || !strings.Contains(err.Error(), want) ||
			strings.Contains(err.Error(), "s3") {
			t.Errorf("%q: %v, want %s", content, err, want)
		}
	}
}
