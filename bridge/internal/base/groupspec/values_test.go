package groupspec

import (
	"fmt"
	"strings"
	"testing"
)

func TestValuesFor_NamesTakePrecedenceOverLabels(t *testing.T) {
	large, eu := map[string]string{"tier": "large"}, map[string]string{"region": "eu"}
	s := Spec{Values: Values{"a": "default"}, Overrides: []Override{
		{Accounts: []string{"named"}, Values: Values{"a": "name"}},
		{Accounts: []string{"both"}, Labels: large, Values: Values{"a": "both"}},
		{Accounts: []string{"*"}, Labels: large, Values: Values{"a": "large"}},
		{Labels: eu, Values: Values{"a": "eu"}},
		{Accounts: []string{"na*"}, Labels: large, Values: Values{"a": "pattern"}},
	}}
	for _, c := range []struct {
		account string
		labels  map[string]string
		want    string
	}{
		{"other", nil, "default values false"},
		{"other", large, "large overrides[2] true"},
		{"other", map[string]string{"tier": "large", "region": "eu"}, "eu overrides[3] true"},
		{"named", large, "name overrides[0] false"},
		{"nameless", large, "pattern overrides[4] true"},
		{"both", large, "both overrides[1] false"},
		{"both", nil, "default values false"},
	} {
		v := s.ValuesFor(c.account, c.labels)["a"]
		if got := fmt.Sprint(v.Text, " ", v.Source, " ", v.SelectedByLabels); got != c.want {
			t.Errorf("%s with %v: got %q, want %q", c.account, c.labels, got, c.want)
		}
	}
}

func TestValidate_RejectsInvalidValues(t *testing.T) {
	override := func(values Values) []Override { return []Override{{Accounts: []string{"a"}, Values: values}} }
	tooMany := Values{}
	for i := range maxValueNames + 1 {
		tooMany[fmt.Sprint("v", i)] = true
	}
	for want, s := range map[string]Spec{
		`values: invalid name "a.b"`:          {Values: Values{"a.b": true}},
		"values.a: a value must be a string":  {Values: Values{"a": 1.5}},
		"values.a: the value has 4097 bytes":  {Values: Values{"a": strings.Repeat("x", maxValueBytes+1)}},
		"not valid UTF-8":                     {Values: Values{"a": "\xff"}},
		"101 value names":                     {Values: tooMany},
		"1001 overrides":                      {Overrides: make([]Override, maxOverrides+1)},
		"overrides[0].values: an override":    {Overrides: override(nil)},
		`overrides[0]: an override needs "`:   {Overrides: []Override{{Values: Values{"a": true}}}},
		"overrides[0]: labels: invalid label": {Overrides: []Override{{Labels: map[string]string{"a b": ""}}}},
		`overrides[0].values.a: "2" has type string, but values.a has type integer`: {
			Values: Values{"a": int64(2)}, Overrides: override(Values{"a": "2"}),
		},
	} {
		s.Name = "shops"
		if got := fmt.Sprint(s.Validate(nil)); !strings.Contains(got, want) {
			t.Errorf("got %v, want %q", got, want)
		}
	}
}
