package glob_test

import (
	"testing"

	"github.com/fairlead/fairlead/internal/glob"
)

func TestMatch_OnlyAsteriskIsSpecial(t *testing.T) {
	for _, c := range []struct {
		pattern, name string
		want          bool
	}{
		{"https://*", "https://a/b", true}, {"a?", "ab", false}, {"a?", "a?", true}, {"[ab]", "a", false},
	} {
		if got := glob.Match(c.pattern, c.name); got != c.want {
			t.Errorf("Match(%q, %q) = %v, want %v", c.pattern, c.name, got, c.want)
		}
	}
}

func TestMatchAny_EmptyListMatchesNothing(t *testing.T) {
	if glob.MatchAny(nil, "prod") {
		t.Error("an empty list matched")
	}
}

func TestValidateAccountPatterns_RejectsInvalidPatterns(t *testing.T) {
	for _, bad := range [][]string{nil, {""}, {"a,b"}, {"prod", "a/b"}} {
		if glob.ValidateAccountPatterns(bad) == nil {
			t.Errorf("patterns %q were accepted", bad)
		}
	}
}
