package config_test

import (
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestLoad_HasSafeDefaults(t *testing.T) {
	c, err := parseWithEnv(minimalConfig, nil)
	must.NoError(t, err)
	if c.Health.FailAfter != 5*time.Minute || !c.Metrics.SummarizeAgents {
		t.Errorf("failAfter is %s, and summarizeAgents is %t", c.Health.FailAfter, c.Metrics.SummarizeAgents)
	}

	c, err = parseWithEnv(minimalConfig+"health: {failAfter: 0s}\nmetrics: {summarizeAgents: false}", nil)
	must.NoError(t, err)
	if c.Health.FailAfter != 0 || c.Metrics.SummarizeAgents {
		t.Errorf("failAfter is %s, and summarizeAgents is %t", c.Health.FailAfter, c.Metrics.SummarizeAgents)
	}
}

func TestLoad_RejectsRemovedNames(t *testing.T) {
	for _, setting := range []string{
		"accounts: {groupBrake: 10}", "accounts: {requireMoveApproval: false}", "accounts: {requireNamedOwners: false}",
		"operations: {absentWait: 1s}",
	} {
		_, err := parseWithEnv(minimalConfig+setting, nil)
		if err == nil || !strings.Contains(err.Error(), "unknown setting") {
			t.Errorf("%s: got the error %v", setting, err)
		}
	}
}
