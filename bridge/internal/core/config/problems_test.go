package config

import (
	"fmt"
	"strings"
	"testing"
)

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
		{"accounts", "accounts: [a], limits: {operationsAtOnce: -1}", "limits.maxConcurrentOperations"},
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
		"bridge.yml:2: metrics.agentInterval: ": {file: level + "metrics: {agents: 1m, agentInterval: 2m}"},
		"bridge.yml:2: nme: unknown setting":    {file: level + "nme: a"},
		"bridge.yml:2: cache.workers: ":         {file: level + "cache: {workers: many}"},
		"bridge.yml:2: agents.heartbeat: ":      {file: level + "agents: {heartbeat: soon}"},

		"FAIRLEAD_DATABASE_MAX_CONNECTIONS: ": {level + "cache: {workers: 2}",
			[]string{"FAIRLEAD_DATABASE_MAX_CONNECTIONS=many"}},
		"agents.directAddress: ": {level, []string{"FAIRLEAD_AGENTS_OWN=a:1", "FAIRLEAD_AGENTS_DIRECT_ADDRESS=a:2"}},
	} {
		expectProblems(t, source, want, "bridge.yml:1: log.level: ")
	}
}

func TestParse_MentionsTheEarlierNameAfterTheProblem(t *testing.T) {
	for _, value := range []string{"-1s", "soon"} {
		_, err := parseWithVariables("metrics: {agents: " + value + "}")
		if want := `(set as "agents")`; !strings.HasSuffix(fmt.Sprint(err), want) {
			t.Errorf("got %v, want the suffix %s", err, want)
		}
	}
}
