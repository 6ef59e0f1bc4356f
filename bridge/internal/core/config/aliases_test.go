package config

import (
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// parseWithVariables parses text with the required settings and the variables, which have the form NAME=VALUE.
func parseWithVariables(text string, variables ...string) (*Config, error) {
	variables = append(variables, "FAIRLEAD_KEY_FILE=/key", "FAIRLEAD_DATABASE_DSN=u:p@tcp(mysql:3306)/c",
		"FAIRLEAD_PLUGIN_SECRET_FILE=/secret", "FAIRLEAD_ADMIN_TOKEN_FILE=/token")
	return Parse("bridge.yml", []byte(text), func(name string) (string, bool) {
		for _, variable := range variables {
			if value, found := strings.CutPrefix(variable, name+"="); found {
				return value, true
			}
		}
		return "", false
	})
}

// settingSource is a file and the environment variables that set something.
type settingSource struct {
	file      string
	variables []string
}

// sourcesOf returns each way to write the entries, which alternate between names and values, in a section.
func sourcesOf(section string, entries ...string) []settingSource {
	var pairs, variables []string
	for i := 0; i < len(entries); i += 2 {
		pairs = append(pairs, fmt.Sprintf("%s: %q", entries[i], entries[i+1]))
		variables = append(variables, Key{Path: section + "." + entries[i]}.Environment()+"="+entries[i+1])
	}
	mapping := section + ": {" + strings.Join(pairs, ", ") + "}"
	if section == "limits" {
		policies := "[{accounts: [a], " + mapping + "}]"
		return []settingSource{{file: "accounts: {policies: " + policies + "}"},
			{variables: []string{"FAIRLEAD_ACCOUNTS_POLICIES=" + policies}}}
	}
	return []settingSource{{file: mapping}, {file: strings.ToLower(mapping)}, {variables: variables}}
}

// exampleValues returns two valid values of a renamed setting. Neither is its default.
func exampleValues(a alias) (string, string) {
	k := findKey(a.section + "." + a.name)
	if k == nil {
		return "7", "8"
	}
	switch k.field(&Config{}).(type) {
	case *string:
		return "a:7", "a:8"
	case *time.Duration:
		return "7s", "8s"
	}
	return "7", "8"
}

func TestParse_EarlierNamesHaveTheSameEffect(t *testing.T) {
	defaults, err := parseWithVariables("")
	must.NoError(t, err)
	for _, a := range aliases {
		value, _ := exampleValues(a)
		want, err := parseWithVariables(sourcesOf(a.section, a.name, value)[0].file)
		must.NoError(t, err)
		if reflect.DeepEqual(want, defaults) {
			t.Errorf("%s has no effect", a.name)
		}
		for _, entries := range [][]string{
			{a.name, value}, {a.earlierName, value}, {a.earlierName, value, a.name, value},
		} {
			for _, source := range sourcesOf(a.section, entries...) {
				if got, err := parseWithVariables(source.file, source.variables...); !reflect.DeepEqual(got, want) {
					t.Errorf("%v: got %+v, %v", source, got, err)
				}
			}
		}
	}
}

func TestParse_RejectsDifferentValuesForBothNames(t *testing.T) {
	for _, a := range aliases {
		value, other := exampleValues(a)
		for _, source := range sourcesOf(a.section, a.earlierName, value, a.name, other) {
			_, err := parseWithVariables(source.file, source.variables...)
			for _, want := range []string{`is "` + value + `"`, `is "` + other + `"`, "remove one of them"} {
				if !strings.Contains(fmt.Sprint(err), want) {
					t.Errorf("%v: got %v, want %s", source, err, want)
				}
			}
		}
	}
}

func TestParse_AcceptsEqualDurationsForBothNames(t *testing.T) {
	for _, source := range sourcesOf("plugin", "outlive", "60s", "shutdownTimeout", "1m") {
		if c, err := parseWithVariables(source.file, source.variables...); err != nil {
			t.Errorf("%v: %v", source, err)
		} else if c.Plugin.Outlive != time.Minute {
			t.Errorf("%v: got %s, want 1m", source, c.Plugin.Outlive)
		}
	}
}

func TestParse_PrecedenceIsIndependentOfTheName(t *testing.T) {
	const earlier, current = "FAIRLEAD_PLUGIN_OUTLIVE=", "FAIRLEAD_PLUGIN_SHUTDOWN_TIMEOUT="
	for name, source := range map[string]settingSource{
		"earlier variable":   {"plugin: {shutdownTimeout: 1m}", []string{earlier + "5m"}},
		"current variable":   {"plugin: {outlive: 1m}", []string{current + "5m"}},
		"installed variable": {"", []string{earlier + "11m", current + "5m"}},
		"null first":         {"plugin: {outlive: null, shutdownTimeout: 5m}", nil},
		"null second":        {"plugin: {outlive: 5m, shutdownTimeout: null}", nil},
		"merge key":          {"plugin: {<<: {outlive: 1m}, shutdownTimeout: 5m}", nil},
	} {
		if c, err := parseWithVariables(source.file, source.variables...); err != nil {
			t.Errorf("%s: %v", name, err)
		} else if c.Plugin.Outlive != 5*time.Minute {
			t.Errorf("%s: got %s, want 5m", name, c.Plugin.Outlive)
		}
	}
}

func TestParse_AnEmptyLimitIsUnset(t *testing.T) {
	const limits = "{requestsAtOnce: , maxConcurrentRequests: 5, maxConcurrentOperations: }"
	c, err := parseWithVariables("accounts: {policies: [{accounts: [a], limits: " + limits + "}]}")
	must.NoError(t, err)
	if got := c.Accounts.Policies[0].Limits; got != (AccountLimits{RequestsAtOnce: 5}) {
		t.Errorf("got %+v", got)
	}
}

func TestParse_ErrorsHaveTheCurrentNameAndTheSource(t *testing.T) {
	for want, source := range map[string]settingSource{
		"bridge.yml:1: accounts.circuitBreakerPercent: invalid": {file: "accounts: {groupBrake: 101}"},
		"bridge.yml:1: plugin.shutdownTimeout: ":                {file: "plugin: {outlive: soon}"},
		"bridge.yml:1: accounts.maximum: ":                      {file: "accounts: {groupBrake: 1, maximum: a}"},

		"FAIRLEAD_AGENTS_OWN: agents.directAddress: ":     {variables: []string{"FAIRLEAD_AGENTS_OWN=a"}},
		"bridge.yml:1: cache.groupBrake: unknown setting": {file: "cache: {groupBrake: 1}"},
	} {
		if _, err := parseWithVariables(source.file, source.variables...); !strings.HasPrefix(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestDocs_ListExactlyTheAliases(t *testing.T) {
	page, err := os.ReadFile("../../../../docs/reference/compatibility.md")
	must.NoError(t, err)
	table := "| Setting | Name up to 0.5.0 |\n|---|---|\n"
	for _, a := range aliases {
		table += fmt.Sprintf("| `%s.%s` | `%[1]s.%[3]s` |\n", a.section, a.name, a.earlierName)
	}
	if !strings.Contains(string(page), table+"\n") {
		t.Errorf("docs/reference/compatibility.md lacks this table:\n%s", table)
	}
}
