package glob

import (
	"slices"
	"testing"
)

func allStrings(alphabet string, maxLength int) []string {
	all := []string{""}
	for i := 0; len(all[i]) < maxLength; i++ {
		for _, r := range alphabet {
			all = append(all, all[i]+string(r))
		}
	}
	return all
}

func TestOverlap_AgreesWithMatch(t *testing.T) {
	patterns, names := allStrings("ab*", 4), allStrings("ab", 6)
	for _, a := range patterns {
		for _, b := range patterns {
			want := slices.ContainsFunc(names, func(name string) bool { return Match(a, name) && Match(b, name) })
			if got := Overlap(a, b); got != want {
				t.Errorf("Overlap(%q, %q) = %t, want %t", a, b, got, want)
			}
		}
	}
}
