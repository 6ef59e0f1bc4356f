package console

import "testing"

func TestReplaceUserLabels_ShowsDisplayNames(t *testing.T) {
	for text, want := range map[string]string{
		"aborted by subject Cg5v (op@example.com)":                   "aborted by op@example.com",
		"done (by subject a of https://idp.example.com (a@b.io)): x": "done (by a@b.io): x",
		`frozen by subject a (unverified "Ada L"): sale (big)`:       `frozen by unverified "Ada L": sale (big)`,
		`by subject "a (ada@example.com)"`:                           `by subject "a (ada@example.com)"`,
		"by subject a: sale (big)":                                   "by subject a: sale (big)",
		"aborted by subject a (3 clusters changed)":                  "aborted by subject a (3 clusters changed)",
	} {
		if got := replaceUserLabels(text); got != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}
