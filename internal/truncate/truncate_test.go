package truncate_test

import (
	"testing"

	"github.com/fairlead/fairlead/internal/truncate"
)

func TestTruncate_KeepsWholeCharacters(t *testing.T) {
	for _, c := range []struct {
		text                string
		limit               int
		wantText, wantBytes string
	}{
		{"", 4, "", ""},
		{"abcd", 4, "abcd", "abcd"},
		{"abcde", 4, "abc…", "abcd"},
		{"äöüß", 4, "äöüß", "äö"},
		{"äöüße", 3, "äö…", "ä"},
		{"a\xffb", 9, "a\uFFFDb", "a\uFFFDb"},
		{"a\xffb", 3, "a\uFFFDb", "a"},
	} {
		if got := truncate.Text(c.text, c.limit); got != c.wantText {
			t.Errorf("%q in %d characters: %q, want %q", c.text, c.limit, got, c.wantText)
		}
		if got := truncate.Bytes(c.text, c.limit); got != c.wantBytes {
			t.Errorf("%q in %d bytes: %q, want %q", c.text, c.limit, got, c.wantBytes)
		}
	}
}

func TestMessage_KeepsBothEnds(t *testing.T) {
	for limit, want := range map[int]string{1: "…", 2: "ä…", 4: "äb…ü", 5: "äb…eü", 6: "äbcdeü"} {
		if got := truncate.Message("äbcdeü", limit); got != want {
			t.Errorf("limit %d: got %q, want %q", limit, got, want)
		}
	}
}
