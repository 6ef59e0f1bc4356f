package config_test

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestHealth_ReadsEnvironment(t *testing.T) {
	c, err := parseWithEnv(minimalConfig+"health: {failAfter: 0s}\n", map[string]string{
		"FAIRLEAD_HEALTH_FAIL_AFTER": "5m",
		"FAIRLEAD_HEALTH_RULES":      `[{"apiGroup": "example.com", "kind": "Queue", "healthy": "status.ready"}]`,
	})
	must.NoError(t, err)
	rules, err := json.Marshal(c.Health.Rules)
	must.NoError(t, err)
	if c.Health.FailAfter != 5*time.Minute || !strings.Contains(string(rules), `"Wait":true,"Healthy":"status.ready"`) {
		t.Errorf("got %s and %s", c.Health.FailAfter, rules)
	}
	if warnings := c.Doubts(); len(warnings) != 1 || !strings.Contains(warnings[0], "FAIRLEAD_HEALTH_FAIL_AFTER") {
		t.Errorf("got %q, want a warning that the variable overrides the file", warnings)
	}
}

func TestHealth_RejectsInvalidSettings(t *testing.T) {
	rule := func(fields string) string { return "health: {rules: [{" + fields + "}]}" }
	policy := func(fields string) string { return "accounts.policies: [{accounts: [a], health: {" + fields + "}}]" }
	for content, want := range map[string]string{
		"health: {failAfter: 30}":  `health.failAfter: invalid value "30"; expected a duration`,
		"health: {failAfter: -1s}": "health.failAfter: invalid value -1s: must not be negative",
		"health: {logLines: 20}":   "did you mean accounts.policies[].health.logLines?",
		policy("failAfter: soon"):  `accounts.policies[0].health.failAfter: invalid value "soon"`,
		policy("failAfter: -1s"):   "must not be negative",
		policy("logLines: 51"):     `health.logLines: invalid value "51": must be a number of lines between 0 and 50`,
		policy("logLines: true"):   `invalid value "true"`,

		rule("kind: A"):                                   "health.rules[0].apiGroup: required setting is missing",
		rule("apiGroup: a.io"):                            "health.rules[0].kind: required setting is missing",
		rule("apiGroup: a.io/v1, kind: A"):                `must not include a version; use "a.io"`,
		rule("apiGroup: apps, kind: Deployment"):          "rules apply only to custom resources",
		rule("apiGroup: a.io, kind: A.a.io"):              "use a kind without its API group",
		rule("apiGroup: a.io, kind: A, helthy: x"):        "did you mean healthy?",
		rule("apiGroup: a.io, kind: A, failed: [x]"):      "health.rules[0].failed: expected a CEL expression",
		rule("apiGroup: a.io, kind: A, healthy: !a true"): `starts with "!" must be in quotes`,
		rule("apiGroup: a.io, kind: A, healthy: sttus.a"): `health.rules[0].healthy: invalid expression "sttus.a": line 1, column 1`,

		rule("apiGroup: a.io, kind: '*'}, {apiGroup: a.io, kind: A"): "health.rules[1]: never applies",
	} {
		_, err := parseWithEnv(minimalConfig+content, nil)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%s: got %v, want one error with %q", content, err, want)
		}
	}
}
