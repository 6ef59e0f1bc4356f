package config

import (
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
)

// loadGroups loads a configuration file that has the given accounts.groups.
func loadGroups(t *testing.T, groups string) ([]groupspec.Spec, error) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "bridge.yml")
	content := "database: {dsn: u@tcp(h:3306)/c}\nkeyFile: /k\nplugin: {secretFile: /s}\nadmin: {tokenFile: /t}\n" +
		"accounts:\n  groups:\n" + groups
	if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := Load(file, func(string) (string, bool) { return "", false })
	if err != nil {
		return nil, err
	}
	return c.Accounts.Groups, nil
}

func TestLoad_ReadsGroups(t *testing.T) {
	got, err := loadGroups(t, `  - {name: all, accounts: ["*"]}
  - {name: eu, accounts: [eu-*], except: [eu-test], waves: [2, 25%, all], maxFailures: 3,
     skipDisconnected: true, waitForDisconnected: 2m, readinessTimeout: 1m, zones: [eu-*], labels: {env: prod}}
`)
	want := []groupspec.Spec{
		{Name: "all", Accounts: []string{"*"}, Waves: []Wave{{Accounts: 1}, {Share: 0.1}},
			ReadinessTimeout:         3 * time.Minute,
			LastWaveReadinessTimeout: 30 * time.Minute, CanarySoak: time.Minute},
		{Name: "eu", Accounts: []string{"eu-*"}, Except: []string{"eu-test"},
			Waves: []Wave{{Accounts: 2}, {Share: 0.25}}, MaxFailures: 3, SkipDisconnected: true,
			ReadinessTimeout:    time.Minute,
			WaitForDisconnected: 2 * time.Minute, CanarySoak: time.Minute,
			Zones: []string{"eu-*"}, Labels: map[string]string{"env": "prod"}},
	}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%+v %v", got, err)
	}
}

func TestParseGroup_UsesFileFormat(t *testing.T) {
	g, err := ParseGroup(`{"name":"eu","accounts":["eu-*"],"waves":["1","10%"],"settle":"1m"}`)
	want := groupspec.Spec{Name: "eu", Accounts: []string{"eu-*"}, Waves: []Wave{{Accounts: 1}, {Share: 0.1}},
		ReadinessTimeout: time.Minute, CanarySoak: time.Minute}
	if err != nil || !reflect.DeepEqual(g, want) {
		t.Errorf("%+v %v", g, err)
	}
	for definition, want := range map[string]string{
		`{"name":"eu"}`:          "accounts: at least one pattern",
		`{"name":"e u"`:          "expected exactly one group",
		`{"name":"a"},{"x":"b"}`: "",
	} {
		if _, err := ParseGroup(definition); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", definition, err)
		}
	}
}

func TestLoad_RejectsInvalidGroups(t *testing.T) {
	for groups, want := range map[string]string{
		`  - {accounts: ["*"]}`:                                        `accounts.groups[0].name: must not be empty`,
		`  - {name: "eu-*", accounts: ["*"]}`:                          `accounts.groups[0].name: "eu-*" must not contain`,
		`  - {name: eu}`:                                               "accounts.groups[0].accounts: at least one pattern",
		`  - {name: eu, accounts: ["*"], waves: [many]}`:               `accounts.groups[0].waves: invalid value "many": must be a number`,
		`  - {name: eu, accounts: ["*"], waves: [200%]}`:               `accounts.groups[0].waves: invalid value "200%": must be a number`,
		`  - {name: eu, accounts: ["*"], readinessTimeout: soon}`:      `accounts.groups[0].readinessTimeout: invalid duration "soon"`,
		`  - {name: eu, accounts: ["*"], wave: [1]}`:                   "did you mean waves?",
		"  - {name: eu, accounts: [a]}\n  - {name: EU, accounts: [b]}": `accounts.groups[1].name: duplicate group name "EU"`,
	} {
		if _, err := loadGroups(t, groups+"\n"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s\ngot %v\nwant %s", groups, err, want)
		}
	}
}

func TestParseGroup_NamesInvalidField(t *testing.T) {
	for setting, want := range map[string]groupspec.FieldError{
		`"max-failures":1`:        {Field: "max-failures", Description: "unknown setting"},
		`"settle":"rules[0].x"`:   {Field: "settle", Description: `invalid duration "rules[0].x"`},
		`"values":{"a: b":[]}`:    {Field: "values.a: b", Description: "a list is not allowed"},
		`"except":[""]`:           {Field: "except", Description: "pattern"},
		`"overrides":[{}]`:        {Field: "overrides[0]", Description: "\noverrides[0].values: an override needs"},
		`"waves":[{"soak":"-1"}]`: {Field: "waves[0].soak", Description: "invalid duration"},
	} {
		_, err := ParseGroup(`{"name":"eu","accounts":["eu-*"],` + setting + "}")
		got, ok := errors.AsType[*groupspec.FieldError](err)
		if !ok || got.Field != want.Field || !strings.Contains(got.Description, want.Description) {
			t.Errorf("%s: got %#v, want %+v", setting, err, want)
		}
	}
}

func TestParseGroup_ReportsInvalidOverridePatternOnce(t *testing.T) {
	_, err := ParseGroup(`{"name":"eu","accounts":["eu-*"],"overrides":[{"accounts":[""],"values":{"a":1}}]}`)
	if want := "overrides[0].accounts: pattern must not be empty"; err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
}
