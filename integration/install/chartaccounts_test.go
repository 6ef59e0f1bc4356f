package install

import (
	"fmt"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/accountname"
	"github.com/fairlead/fairlead/internal/labels"
	"github.com/fairlead/fairlead/internal/limits"
)

func renderAccount(t *testing.T, account map[string]any) error {
	values := chartValues(t, "")
	values["accounts"] = []any{account}
	_, err := helmTemplate(chartDirectory, "prod", "fairlead", values)
	return err
}

func TestChart_ValidatesAccountNamesLikeTheAgent(t *testing.T) {
	for _, name := range []string{
		"$a", "{a}", ".", "..", "...", " ", " a", "a ", "a b", "a\nb", "a\u00a0b",
		"a\u200bb", "a\u0345", "zürich", "encrypted:a", "encryptedFile:a", "encrypted", "arn:aws:eks",
		strings.Repeat("a", 94) + ":", strings.Repeat("a", 95) + ":",
		strings.Repeat("a", limits.AccountNameBytes), strings.Repeat("a", limits.AccountNameBytes+1),
	} {
		got := renderAccount(t, map[string]any{"name": name})
		want := accountname.Validate(strings.TrimSpace(name)) // The agent trims the name.
		if (got == nil) != (want == nil) {
			t.Errorf("%q: the chart returns %v, and the agent %v", name, got, want)
		} else if got != nil && !strings.Contains(got.Error(), fmt.Sprintf("accounts[0].name: %q", name)) {
			t.Errorf("%q: the error lacks the field or the value: %v", name, got)
		}
	}
}

func TestChart_ValidatesAccountLabelsLikeTheAgent(t *testing.T) {
	numbered := func(count int) map[string]string {
		all := map[string]string{}
		for i := range count {
			all[fmt.Sprint("label", i)] = ""
		}
		return all
	}
	for _, all := range []map[string]string{
		{"region": "${region}"}, {"": "a"}, {"a b": "a"}, {"a=b": "a"}, {"a,b": "a"}, {"a": "b, c=d"},
		{strings.Repeat("a", 63): "a"}, {strings.Repeat("a", 64): "a"},
		{"a": strings.Repeat("a", 255)}, {"a": strings.Repeat("a", 256)}, numbered(32), numbered(33),
	} {
		values := map[string]any{}
		for name, value := range all {
			values[name] = value
		}
		got, want := renderAccount(t, map[string]any{"name": "a", "labels": values}), labels.Validate(all)
		if (got == nil) != (want == nil) {
			t.Errorf("%v: the chart returns %v, and the agent %v", all, got, want)
		} else if got != nil && !strings.Contains(got.Error(), "accounts[0].labels") {
			t.Errorf("%v: the error lacks the field: %v", all, got)
		}
	}
}

func TestChart_RejectsPlaceholderInAccountNameOnlyForCluster(t *testing.T) {
	if err := renderAccount(t, map[string]any{"name": "edge-${n}"}); err != nil {
		t.Errorf("helm template must leave the placeholder for a later step: %v", err)
	}
	const values = `accounts: [{name: "edge-${n}", serviceAccount: true}]`
	_, err := renderForCluster(t, fakeAPIServer(t), copyChart(t), values)
	if err == nil || !strings.Contains(err.Error(), "unreplaced placeholder") {
		t.Errorf("got %v, want an error about the placeholder", err)
	}
}
