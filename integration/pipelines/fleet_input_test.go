package pipelines

import (
	"regexp"

	"github.com/fairlead/fairlead/integration/internal/orca"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// expectRejected runs a stage with a valid first manifest. It asserts that the stage fails with an error that matches
// all patterns, and that every cluster is still empty.
func (c *testCase) expectRejected(manifest object, patterns ...string) *orca.Execution {
	c.t.Helper()
	e := c.runToFailure(c.deploy(c.service(), manifest))
	c.t.Log(e)
	for _, pattern := range append(patterns, "nothing was changed") {
		c.expectError(e, pattern)
	}
	c.expect()
	return e
}

func waveMatchesNobody(c *testCase) {
	c.useOwnGroup(object{"waves": []object{{"accounts": c.accounts(third)}, {"labels": object{"region": "mars"}}}})
	c.expectRejected(c.deployment("web:1"), `wave 2|waves\[1\]`, "mars")
}

// The waves overlap only because of a label, so the group's definition alone does not show the mistake.
func wavesOverlap(c *testCase) {
	c.useOwnGroup(object{"waves": []object{{"accounts": c.accounts(second)}, {"labels": object{"region": "eu"}}}})
	c.expectMemberNamed(c.expectRejected(c.deployment("web:1"), "wave"), second)
}

func unknownPlaceholder(c *testCase) {
	c.useOwnGroup(object{"substitute": true})
	c.expectRejected(c.configMap("((fairlead.cluster))"), regexp.QuoteMeta("fairlead.cluster"),
		regexp.QuoteMeta("fairlead.account"))
}

func valueIsMissing(c *testCase) {
	c.useOwnGroup(object{"substitute": true, "overrides": []object{
		{"accounts": c.accounts(canary), "values": object{"host": "us.example.com"}},
	}})
	e := c.expectRejected(c.configMap("((fairlead.values.host))"), "host")
	c.expectMemberNamed(e, second)
	c.expectMemberNamed(e, third)
}

func valueHasWrongType(c *testCase) {
	err := c.setOwnGroup(object{"substitute": true, "values": object{"replicas": 2}, "overrides": []object{
		{"accounts": c.accounts(third), "values": object{"replicas": "many"}},
	}})
	if err == nil {
		c.t.Fatal("a group with two types for one value was accepted")
	}
	c.t.Log(err)
	c.expectMatches("the error", err.Error(), "replicas", "integer")

	c.useOwnGroup(object{"substitute": true, "values": object{"replicas": "many"}})
	c.expectRejected(c.deployment("web:1").withSpec("replicas", "((fairlead.values.replicas))"), "replicas")
}

func previousStateHasExpired(c *testCase) {
	c.useOwnGroup(object{})
	c.runToSuccess(c.deploy(c.deployment("web:1")), c.deploy(c.deployment("web:2")))
	c.runCLI(0, "group", "rollback", c.account, "--yes")
	c.expect(healthyWeb("web:1")...)

	c.runToSuccess(c.deploy(c.deployment("web:3")))
	before := c.snapshot(c.members...)
	// The bridge deletes these rows after seven days.
	_, err := c.openDatabase(c.t).ExecContext(c.ctx, "DELETE FROM fairlead_group_previous WHERE grp = ?", c.account)
	must.NoError(c.t, err)
	c.expectMatches("the error", c.runCLI(1, "group", "rollback", c.account, "--yes"), "expired", "nothing was changed")
	c.expectUntouched(before)
}
