package problems

import "path/filepath"

// createGroup creates a group that is deleted at the end of the row, or by the returned function.
func (c *testCase) createGroup(name, accounts string) (remove func()) {
	c.setGroup(name, accounts)
	remove = once(func() { c.run(c.t, "group", "delete", name, "--yes") })
	c.t.Cleanup(remove)
	return remove
}

func (c *testCase) setGroup(name, accounts string) {
	c.run(c.t, "group", "set", name, "-f", writeYAML(c.t, filepath.Join(c.t.TempDir(), "group.yml"),
		object{"name": name, "accounts": []string{accounts}}))
}

// ownGroup creates a group with mainAccount, and returns its name.
func (c *testCase) ownGroup() string {
	name := "fleet-" + c.id
	c.createGroup(name, mainAccount)
	c.awaitListed(c.t, name)
	return name
}

func groupEmpty(c *testCase) fault {
	group := c.ownGroup()
	return fault{account: group, inject: func() { c.setGroup(group, "shpo-*") },
		repair: func() { c.setGroup(group, mainAccount) }}
}

func groupNameConflict(c *testCase) fault {
	a := c.ownAgent()
	return fault{inject: a.startPod, repair: c.createGroup(c.account, mainAccount)}
}

// groupDefinitionUnreadable stores a setting that only a newer bridge would know.
func groupDefinitionUnreadable(c *testCase) fault {
	group, db := c.ownGroup(), c.connect()
	update := func(definition string) func() {
		return func() {
			db.updateRow("UPDATE fairlead_group SET since = since + 1, definition = "+definition+" WHERE name = ?",
				group)
		}
	}
	return fault{account: group, inject: update(`JSON_SET(definition, '$.newSetting', true)`),
		repair: update(`JSON_REMOVE(definition, '$.newSetting')`)}
}

// groupManifestsUnreadable damages a stored manifest. The next deploy stores it again.
func groupManifestsUnreadable(c *testCase) fault {
	group, db := c.ownGroup(), c.connect()
	c.expectDeploy(group)
	return fault{account: group, repair: func() { c.expectDeploy(group) }, inject: func() {
		db.updateRow("UPDATE fairlead_group_object SET sealed = REVERSE(sealed) WHERE grp = ?", group)
	}}
}
