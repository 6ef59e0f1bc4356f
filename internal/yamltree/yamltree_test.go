package yamltree_test

import (
	"fmt"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/yamltree"
)

func parse(t *testing.T, text string) *yaml.Node {
	t.Helper()
	var document yaml.Node
	must.NoError(t, yaml.Unmarshal([]byte(text), &document))
	return document.Content[0]
}

func TestKeys_ReturnsOwnKeysBeforeMergedKeys(t *testing.T) {
	for text, want := range map[string]string{
		"{a: 1, b: 2}":                    "a=1 b=2",
		"{a: 1, A: 2}":                    "a=1 A=2",
		"{a: &a 1, b: *a}":                "a=1 b=1",
		"{<<: {a: 1, b: 2}, A: 3}":        "A=3 b=2",
		"{<<: [{a: 1}, {a: 2, b: 3}]}":    "a=1 b=3",
		"{<<: [{<<: {a: 1}}, {a: 2}]}":    "a=1",
		"{<<: }":                          "",
		"{a: 1, <<: [{b: 2}, c]}":         "a=1 b=2, but not line 1",
		"&all {a: 1, <<: *all}":           "a=1",
		"[a]":                             "",
		"{a: 1, <<: &b {b: 2, <<: [*b]}}": "a=1 b=2",
	} {
		keys, invalid := yamltree.MappingEntries(parse(t, text), strings.ToLower)
		var got []string
		for _, k := range keys {
			got = append(got, k.Key.Value+"="+k.Value.Value)
		}
		summary := strings.Join(got, " ")
		if invalid != nil {
			summary += fmt.Sprintf(", but not line %d", invalid.Line)
		}
		if summary != want {
			t.Errorf("%s: %q, want %q", text, summary, want)
		}
	}
}

func TestLookup_IgnoresCase(t *testing.T) {
	root := parse(t, "kubernetes:\n  Accounts: [a]\n")
	if k := yamltree.Lookup(root, "kubernetes", "accounts"); k == nil || k.Key.Line != 2 || len(k.Value.Content) != 1 {
		t.Errorf("%+v", k)
	}
	if k := yamltree.Lookup(root, "kubernetes", "accounts", "name"); k != nil {
		t.Errorf("%+v", k)
	}
	if k := yamltree.Lookup(nil, "kubernetes"); k != nil {
		t.Errorf("%+v", k)
	}
}
