package problems

import (
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv/testdb"
)

// clouddriverRows break Clouddriver while the bridges work. The suite cachereads has more such faults.
func clouddriverRows() []row {
	return []row{
		{"Clouddriver's database user locked", clouddriverUserLocked, reasoncode.CacheUnavailable, "is locked"},
		{"Clouddriver hung", clouddriverHung, reasoncode.Timeout, "Clouddriver"},
	}
}

func clouddriverUserLocked(c *testCase) fault {
	const alterUser = "ALTER USER " + testdb.ClouddriverUser + "@'127.0.0.1' "
	db := c.connect()
	return fault{subject: "cannot read the cache", repair: db.script(alterUser + "ACCOUNT UNLOCK"),
		inject: db.script(alterUser+"ACCOUNT LOCK", "KILL USER "+testdb.ClouddriverUser)}
}

func clouddriverHung(c *testCase) fault {
	return fault{subject: faultyBridge,
		inject: func() { must.NoError(c.t, c.env.Pause("clouddriver", faultyReplica)) },
		repair: func() { must.NoError(c.t, c.env.Resume("clouddriver", faultyReplica)) }}
}
