package store

import "strings"

// statement is a frequently run SQL template, with the index that it uses in its main table. A test verifies each query
// plan on a real server.
//
// {table} is replaced by a table name, {list} by the values of an IN list or the tuples of VALUES, and {union} by
// additional rows of a derived table.
type statement struct {
	name      string
	indexName string
	// usesCoveringIndex is true if the statement reads only the index.
	usesCoveringIndex bool
	text              string
	// postgresText replaces text on PostgreSQL, if translate cannot convert text.
	postgresText string
}

// render returns the SQL for a table, with item repeated n times as the list.
func (s statement) render(table, item string, n int) string {
	list := ""
	if n > 0 {
		list = strings.Repeat(","+item, n)[1:]
	}
	text := strings.ReplaceAll(s.text, "{table}", quoteIdentifier(table))
	text = strings.ReplaceAll(text, "{list}", list)
	return strings.ReplaceAll(text, "{union}", strings.Repeat(" UNION ALL "+item, n))
}

// quoteIdentifier quotes a table name. Names come from cats.TableName, and contain only letters, digits and
// underscores.
func quoteIdentifier(name string) string { return "`" + strings.ReplaceAll(name, "`", "``") + "`" }

var likeEscaper = strings.NewReplacer(`\`, `\\`, `%`, `\%`, `_`, `\_`)

// likePrefix returns the LIKE pattern that matches all strings that start with prefix.
func likePrefix(prefix string) string {
	return likeEscaper.Replace(prefix) + "%"
}

// nowExpression is the SQL for the database's current time in Unix milliseconds. Connections use UTC.
const nowExpression = "CAST(UNIX_TIMESTAMP(NOW(3)) * 1000 AS UNSIGNED)"

// These are the frequently run statements. A test checks the query plan of each one in planCheckedStatements.
var (
	lockFencesStmt = statement{
		name:      "fence check",
		indexName: "PRIMARY",
		// Without FORCE INDEX, the server scans a small table, and the scan waits for locks on unrelated accounts.
		text: `SELECT account, epoch, holder FROM {table} FORCE INDEX (PRIMARY) WHERE account IN ({list}) ORDER BY account LOCK IN SHARE MODE`,
	}
	// The IF expressions leave an existing row unchanged if its key matches only under the collation and not byte for
	// byte. They also keep last_updated if the body is the same, so that the row does not change at all.
	putRowsStmt = statement{
		name: "put rows", indexName: "PRIMARY",
		text: `INSERT INTO {table} (application, id, agent, body_hash, body, last_updated) VALUES {list}
 ON DUPLICATE KEY UPDATE
 last_updated = IF(body_hash = VALUES(body_hash) OR NOT ` + exactKeyMatchCondition + `, last_updated, VALUES(last_updated)),
 body = IF(` + exactKeyMatchCondition + `, VALUES(body), body),
 body_hash = IF(` + exactKeyMatchCondition + `, VALUES(body_hash), body_hash)`,
	}
	existingRowsStmt = statement{
		name:      "present rows",
		indexName: "PRIMARY",
		text:      `SELECT id FROM {table} FORCE INDEX (PRIMARY) WHERE agent = ? AND CAST(agent AS BINARY) = CAST(? AS BINARY) AND id IN ({list})`,
	}
	rowBodiesStmt = statement{
		name: "bodies of rows", indexName: "PRIMARY",
		text: `SELECT id, agent, body FROM {table} FORCE INDEX (PRIMARY) WHERE id IN ({list})`,
	}
	existingLinksStmt = statement{
		name: "present links", indexName: "PRIMARY", usesCoveringIndex: true,
		text: `SELECT uuid FROM {table} FORCE INDEX (PRIMARY) WHERE uuid IN ({list})`,
	}
	// The delete statements join a derived table of keys to the target table, so that the server looks up each key.
	// With a WHERE condition, the server would scan a small table despite FORCE INDEX. That scan would wait for
	// unrelated rows and deadlock.
	//
	// The derived table's first SELECT returns no row. It only gives the keys the collation of the target table's
	// columns, because the index cannot be used with another collation.
	deleteRowsStmt = statement{
		name: "delete rows", indexName: "PRIMARY",
		text: `DELETE t FROM (SELECT id, agent FROM {table} WHERE FALSE{union}) AS k
 STRAIGHT_JOIN {table} AS t FORCE INDEX (PRIMARY) ON t.id = k.id AND t.agent = k.agent
 WHERE CAST(t.id AS BINARY) = CAST(k.id AS BINARY) AND CAST(t.agent AS BINARY) = CAST(k.agent AS BINARY)`,
	}
	lockRowsStmt = statement{
		name: "lock rows", indexName: "PRIMARY",
		text: `SELECT t.id FROM (SELECT id, agent FROM {table} WHERE FALSE{union}) AS k
 STRAIGHT_JOIN {table} AS t FORCE INDEX (PRIMARY) ON t.id = k.id AND t.agent = k.agent FOR UPDATE`,
	}
	putLinksStmt = statement{
		name:      "put links",
		indexName: "PRIMARY",
		text: `INSERT INTO {table} (uuid, id, rel_id, rel_agent, rel_type, last_updated) VALUES {list} ON DUPLICATE KEY UPDATE
 id = VALUES(id), rel_id = VALUES(rel_id), rel_agent = VALUES(rel_agent), rel_type = VALUES(rel_type)`,
	}
	deleteLinksStmt = statement{
		name: "delete links", indexName: "PRIMARY",
		text: `DELETE t FROM (SELECT uuid FROM {table} WHERE FALSE{union}) AS k
 STRAIGHT_JOIN {table} AS t FORCE INDEX (PRIMARY) ON t.uuid = k.uuid`,
	}
	rowDigestsStmt = statement{
		name:              "digest of rows",
		indexName:         "agent_body_hash_idx",
		usesCoveringIndex: true,
		text:              `SELECT CAST(agent AS BINARY) AS exact_agent, COUNT(*), BIT_XOR(CAST(CONV(LEFT(body_hash, 16), 16, 10) AS UNSIGNED)) FROM {table} WHERE agent IN ({list}) GROUP BY exact_agent`,
		postgresText:      postgresDigestSQL("agent", postgresRowHashExpression),
	}
	linkDigestsStmt = statement{
		name:              "digest of links",
		indexName:         "rel_agent_idx",
		usesCoveringIndex: true,
		text:              `SELECT CAST(rel_agent AS BINARY) AS exact_agent, COUNT(*), BIT_XOR(CAST(CONV(RIGHT(uuid, 12), 32, 10) AS UNSIGNED)) FROM {table} WHERE rel_agent IN ({list}) GROUP BY exact_agent`,
		postgresText:      postgresDigestSQL("rel_agent", postgresLinkHashExpression()),
	}
	rowEntriesStmt = statement{
		// The query also hashes each body, to detect an edited body that no longer matches its stored hash.
		name:         "entries of rows",
		indexName:    "agent_body_hash_idx",
		text:         `SELECT id, IF(body_hash = SHA2(body, 256), LEFT(body_hash, 16), '') FROM {table} WHERE agent = ? AND CAST(agent AS BINARY) = CAST(? AS BINARY)`,
		postgresText: `SELECT id, IF(body_hash = encode(sha256(convert_to(body, 'UTF8')), 'hex'), LEFT(body_hash, 16), '') FROM {table} WHERE agent IN (?, ?)`,
	}
	linkEntriesStmt = statement{
		name:      "entries of links",
		indexName: "rel_agent_idx",
		text:      `SELECT uuid, id, rel_id, rel_type FROM {table} WHERE rel_agent = ? AND CAST(rel_agent AS BINARY) = CAST(? AS BINARY)`,
	}
	accountRowsStmt = statement{
		name:              "rows of an account",
		indexName:         "agent_body_hash_idx",
		usesCoveringIndex: true,
		text:              `SELECT id, agent FROM {table} WHERE agent LIKE ? AND CAST(agent AS BINARY) LIKE CAST(? AS BINARY) LIMIT ?`,
		postgresText:      `SELECT id, agent FROM {table} WHERE ` + postgresPrefixCondition("agent") + ` AND agent LIKE ? LIMIT ?`,
	}
	accountLinksStmt = statement{
		name:         "links of an account",
		indexName:    "rel_agent_idx",
		text:         `SELECT uuid, id FROM {table} WHERE rel_agent LIKE ? AND CAST(rel_agent AS BINARY) LIKE CAST(? AS BINARY) LIMIT ?`,
		postgresText: `SELECT uuid, id FROM {table} WHERE ` + postgresPrefixCondition("rel_agent") + ` AND rel_agent LIKE ? LIMIT ?`,
	}
	// For listAgentsStmt, PostgreSQL reads one index entry for each distinct caching agent name. MySQL reads the whole
	// index if its statistics make that seem cheaper.
	listAgentsStmt = statement{
		name: "agents with rows", indexName: "agent_body_hash_idx", usesCoveringIndex: true,
		text: `SELECT DISTINCT agent FROM {table}`, postgresText: postgresDistinctSQL("agent"),
	}
	listRelAgentsStmt = statement{
		name: "agents with links", indexName: "rel_agent_idx", usesCoveringIndex: true,
		text: `SELECT DISTINCT rel_agent FROM {table}`, postgresText: postgresDistinctSQL("rel_agent"),
	}
	// On MySQL, linkTypesStmt returns only the next type. With DISTINCT, the server may read the whole index.
	linkTypesStmt = statement{
		name: "types linked to", indexName: "rel_type_idx", usesCoveringIndex: true,
		text:         `SELECT rel_type FROM {table} WHERE rel_type > ? ORDER BY rel_type LIMIT 1`,
		postgresText: postgresDistinctSQL("rel_type"),
	}
	otherAgentRowsStmt = statement{
		name:              "rows of an account's other agents",
		indexName:         "agent_body_hash_idx",
		usesCoveringIndex: true,
		text:              `SELECT id, agent FROM {table} WHERE agent LIKE ? AND agent <> ? AND CAST(agent AS BINARY) LIKE CAST(? AS BINARY) LIMIT ?`,
		postgresText:      `SELECT id, agent FROM {table} WHERE ` + postgresPrefixCondition("agent") + ` AND agent <> ? AND agent LIKE ? LIMIT ?`,
	}
	otherAgentLinksStmt = statement{
		name:         "links of an account's other agents",
		indexName:    "rel_agent_idx",
		text:         `SELECT uuid, id FROM {table} WHERE rel_agent LIKE ? AND rel_agent <> ? AND CAST(rel_agent AS BINARY) LIKE CAST(? AS BINARY) LIMIT ?`,
		postgresText: `SELECT uuid, id FROM {table} WHERE ` + postgresPrefixCondition("rel_agent") + ` AND rel_agent <> ? AND rel_agent LIKE ? LIMIT ?`,
	}
	accountRevisionsStmt = statement{
		name: "revisions of accounts", indexName: "name_revision_idx", usesCoveringIndex: true,
		text: `SELECT name, removing, revision FROM {table} FORCE INDEX (name_revision_idx)`,
	}

	planCheckedStatements = []statement{lockFencesStmt, existingRowsStmt, existingLinksStmt, lockRowsStmt,
		deleteRowsStmt, deleteLinksStmt, rowDigestsStmt, linkDigestsStmt, rowEntriesStmt, linkEntriesStmt,
		accountRowsStmt, accountLinksStmt, otherAgentRowsStmt, otherAgentLinksStmt, listAgentsStmt, listRelAgentsStmt,
		linkTypesStmt, accountRevisionsStmt, rowBodiesStmt}
)

// exactKeyMatchCondition is the SQL condition that an upsert's key equals the existing row's key byte for byte.
const exactKeyMatchCondition = `(CAST(id AS BINARY) = CAST(VALUES(id) AS BINARY) AND CAST(agent AS BINARY) = CAST(VALUES(agent) AS BINARY))`
