package config

import (
	"fmt"
	"strings"
	"testing"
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

// expectProblems checks that the source has one problem for each prefix, in order.
func expectProblems(t *testing.T, source settingSource, prefixes ...string) {
	t.Helper()
	_, err := parseWithVariables(source.file, source.variables...)
	lines := strings.Split(fmt.Sprint(err), "\n")
	if len(lines) != len(prefixes) {
		t.Errorf("%v: got %q, want %q", source, lines, prefixes)
		return
	}
	for i, prefix := range prefixes {
		if !strings.HasPrefix(lines[i], prefix) {
			t.Errorf("%v: got %q, want %q", source, lines[i], prefix)
		}
	}
}

func TestParse_ReportsAnInvalidValueOnce(t *testing.T) {
	for _, test := range []struct{ section, policy, path string }{
		{"accounts", "accounts: [a], limits: {maxConcurrentOperations: -1}", "limits.maxConcurrentOperations"},
		{"accounts", "accounts: [a], logLevel: [debug]", "logLevel"},
		{"accounts", "accounts: a", "accounts"},
		{"cache", "accounts: [a], cachingPolicies: [{kubernetesKind: pod, maxEntriesPerAgent: -1}]",
			"cachingPolicies[0].maxEntriesPerAgent"},
	} {
		expectProblems(t, settingSource{file: test.section + ": {policies: [{" + test.policy + "}]}"},
			"bridge.yml:1: "+test.section+".policies[0]."+test.path+": ")
	}
}

func TestParse_NamesTheSettingOfAListInAVariable(t *testing.T) {
	for _, k := range keys {
		if !strings.HasPrefix(k.Kind(), "a list of ") {
			continue
		}
		_, err := parseWithVariables("", k.Environment()+"=[{x: 1}, {x: 1}]")
		for line := range strings.Lines(fmt.Sprint(err)) {
			// The problem of a rule can continue on an unprefixed line.
			isContinuation := strings.HasPrefix(line, "role: ")
			if want := k.Environment() + ":1: " + k.Path + "["; !isContinuation && !strings.HasPrefix(line, want) {
				t.Errorf("got %q, want %q", line, want)
			}
		}
	}
}

func TestParse_OneProblemDoesNotHideInvalidValues(t *testing.T) {
	const level = "log: {level: loud}\n"
	for want, source := range map[string]settingSource{
		"bridge.yml:2: nme: unknown setting": {file: level + "nme: a"},
		"bridge.yml:2: cache.workers: ":      {file: level + "cache: {workers: many}"},
		"bridge.yml:2: agents.heartbeat: ":   {file: level + "agents: {heartbeat: soon}"},

		"FAIRLEAD_DATABASE_MAX_CONNECTIONS: ": {level + "cache: {workers: 2}",
			[]string{"FAIRLEAD_DATABASE_MAX_CONNECTIONS=many"}},
	} {
		expectProblems(t, source, want, "bridge.yml:1: log.level: ")
	}
}
