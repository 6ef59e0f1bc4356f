package store

import "strings"

// statement is one SQL text that runs often, with the index that it uses in the table it is about. A test asks a real
// server for the plan of each.
//
// {table} stands for a table's name, {list} for the values of an IN list or the tuples of VALUES, {union} for more rows
// of a derived table.
type statement struct {
	name  string
	index string
	// covering says that the index alone answers: no row is read.
	covering bool
	text     string
}

// sql is the text for a table and n list items, each written as item.
func (s statement) render(table, item string, n int) string {
	list := ""
	if n > 0 {
		list = strings.Repeat(","+item, n)[1:]
	}
	text := strings.ReplaceAll(s.text, "{table}", quoteIdentifier(table))
	text = strings.ReplaceAll(text, "{list}", list)
	return strings.ReplaceAll(text, "{union}", strings.Repeat(" UNION ALL "+item, n))
}

// quote writes a name as MySQL wants it. Names come from cats.TableName, which leaves letters, digits and underscores.
func quoteIdentifier(name string) string { return "`" + strings.ReplaceAll(name, "`", "``") + "`" }

// likePrefix is the LIKE pattern for everything that begins with prefix.
func likePrefix(prefix string) string {
	return strings.NewReplacer(`\`, `\\`, `%`, `\%`, `_`, `\_`).Replace(prefix) + "%"
}

// now is the database's clock in milliseconds since 1970; connections run in UTC.
const nowExpression = "CAST(UNIX_TIMESTAMP(NOW(3)) * 1000 AS UNSIGNED)"

// The hot statements. statements lists them for the test of their plans.
var (
	lockFencesStmt = statement{
		name:  "fence check",
		index: "PRIMARY",
		// Without the hint a small table is scanned, and the scan waits for accounts that are not asked for.
		text: `SELECT account, epoch, holder FROM {table} FORCE INDEX (PRIMARY) WHERE account IN ({list}) ORDER BY account LOCK IN SHARE MODE`,
	}
	// The IFs keep a row whose id or agent is equal only under the collation as it is, and last_updated when the body
	// is the same: then the row does not change at all.
	putRowsStmt = statement{
		name: "put rows", index: "PRIMARY",
		text: `INSERT INTO {table} (id, agent, body_hash, body, last_updated) VALUES {list} ON DUPLICATE KEY UPDATE
 last_updated = IF(body_hash = VALUES(body_hash) OR NOT ` + exactKeyMatch + `, last_updated, VALUES(last_updated)),
 body = IF(` + exactKeyMatch + `, VALUES(body), body),
 body_hash = IF(` + exactKeyMatch + `, VALUES(body_hash), body_hash)`,
	}
	existingRowsStmt = statement{
		name:  "present rows",
		index: "PRIMARY",
		text:  `SELECT id FROM {table} FORCE INDEX (PRIMARY) WHERE agent = ? AND CAST(agent AS BINARY) = CAST(? AS BINARY) AND id IN ({list})`,
	}
	existingLinksStmt = statement{
		name: "present links", index: "PRIMARY", covering: true,
		text: `SELECT uuid FROM {table} FORCE INDEX (PRIMARY) WHERE uuid IN ({list})`,
	}
	// Deletions join the keys first, and look each up: a condition on the table lets the server scan it while it is
	// small, whatever the hint says, and a scan waits for rows of others and deadlocks. The first SELECT of the keys
	// has no row: it gives them the collation of the table's columns, which is that of Clouddriver's database. In
	// another one no index would do.
	deleteRowsStmt = statement{
		name: "delete rows", index: "PRIMARY",
		text: `DELETE t FROM (SELECT id, agent FROM {table} WHERE FALSE{union}) AS k
 STRAIGHT_JOIN {table} AS t FORCE INDEX (PRIMARY) ON t.id = k.id AND t.agent = k.agent
 WHERE CAST(t.id AS BINARY) = CAST(k.id AS BINARY) AND CAST(t.agent AS BINARY) = CAST(k.agent AS BINARY)`,
	}
	lockRowsStmt = statement{
		name: "lock rows", index: "PRIMARY",
		text: `SELECT t.id FROM (SELECT id, agent FROM {table} WHERE FALSE{union}) AS k
 STRAIGHT_JOIN {table} AS t FORCE INDEX (PRIMARY) ON t.id = k.id AND t.agent = k.agent FOR UPDATE`,
	}
	putLinksStmt = statement{
		name:  "put links",
		index: "PRIMARY",
		text: `INSERT INTO {table} (uuid, id, rel_id, rel_agent, rel_type, last_updated) VALUES {list} ON DUPLICATE KEY UPDATE
 id = VALUES(id), rel_id = VALUES(rel_id), rel_agent = VALUES(rel_agent), rel_type = VALUES(rel_type)`,
	}
	deleteLinksStmt = statement{
		name: "delete links", index: "PRIMARY",
		text: `DELETE t FROM (SELECT uuid FROM {table} WHERE FALSE{union}) AS k
 STRAIGHT_JOIN {table} AS t FORCE INDEX (PRIMARY) ON t.uuid = k.uuid`,
	}
	rowDigestsStmt = statement{
		name:     "digest of rows",
		index:    "agent_body_hash_idx",
		covering: true,
		text:     `SELECT CAST(agent AS BINARY) AS exact_agent, COUNT(*), BIT_XOR(CAST(CONV(LEFT(body_hash, 16), 16, 10) AS UNSIGNED)) FROM {table} WHERE agent IN ({list}) GROUP BY exact_agent`,
	}
	linkDigestsStmt = statement{
		name:     "digest of links",
		index:    "rel_agent_idx",
		covering: true,
		text:     `SELECT CAST(rel_agent AS BINARY) AS exact_agent, COUNT(*), BIT_XOR(CAST(CONV(RIGHT(uuid, 12), 32, 10) AS UNSIGNED)) FROM {table} WHERE rel_agent IN ({list}) GROUP BY exact_agent`,
	}
	rowEntriesStmt = statement{
		// Bodies are read too: one that somebody edited does not have the hash that stands beside it.
		name:  "entries of rows",
		index: "agent_body_hash_idx",
		text:  `SELECT id, IF(body_hash = SHA2(body, 256), LEFT(body_hash, 16), '') FROM {table} WHERE agent = ? AND CAST(agent AS BINARY) = CAST(? AS BINARY)`,
	}
	linkEntriesStmt = statement{
		name:  "entries of links",
		index: "rel_agent_idx",
		text:  `SELECT uuid, id, rel_id, rel_type FROM {table} WHERE rel_agent = ? AND CAST(rel_agent AS BINARY) = CAST(? AS BINARY)`,
	}
	accountRowsStmt = statement{
		name:     "rows of an account",
		index:    "agent_body_hash_idx",
		covering: true,
		text:     `SELECT id, agent FROM {table} WHERE agent LIKE ? AND CAST(agent AS BINARY) LIKE CAST(? AS BINARY) LIMIT ?`,
	}
	accountLinksStmt = statement{
		name:  "links of an account",
		index: "rel_agent_idx",
		text:  `SELECT uuid, id FROM {table} WHERE rel_agent LIKE ? AND CAST(rel_agent AS BINARY) LIKE CAST(? AS BINARY) LIMIT ?`,
	}
	// agentsOf jumps from one agent to the next in the index: its cost does not depend on how many rows each has.
	listAgentsStmt = statement{
		name: "agents with rows", index: "agent_body_hash_idx", covering: true,
		text: `SELECT DISTINCT agent FROM {table}`,
	}
	listRelAgentsStmt = statement{
		name: "agents with links", index: "rel_agent_idx", covering: true,
		text: `SELECT DISTINCT rel_agent FROM {table}`,
	}
	linkTypesStmt = statement{
		name: "types linked to", index: "rel_type_idx", covering: true,
		text: `SELECT DISTINCT rel_type FROM {table} WHERE rel_type IS NOT NULL`,
	}
	otherAgentRowsStmt = statement{
		name:     "rows of an account's other agents",
		index:    "agent_body_hash_idx",
		covering: true,
		text:     `SELECT id, agent FROM {table} WHERE agent LIKE ? AND agent <> ? AND CAST(agent AS BINARY) LIKE CAST(? AS BINARY) LIMIT ?`,
	}
	otherAgentLinksStmt = statement{
		name:  "links of an account's other agents",
		index: "rel_agent_idx",
		text:  `SELECT uuid, id FROM {table} WHERE rel_agent LIKE ? AND rel_agent <> ? AND CAST(rel_agent AS BINARY) LIKE CAST(? AS BINARY) LIMIT ?`,
	}
	accountRevisionsStmt = statement{
		name: "revisions of accounts", index: "name_revision_idx", covering: true,
		text: `SELECT name, removing, revision FROM {table} FORCE INDEX (name_revision_idx)`,
	}

	statements = []statement{lockFencesStmt, existingRowsStmt, existingLinksStmt, lockRowsStmt, deleteRowsStmt,
		deleteLinksStmt, rowDigestsStmt, linkDigestsStmt, rowEntriesStmt, linkEntriesStmt,
		accountRowsStmt, accountLinksStmt, otherAgentRowsStmt, otherAgentLinksStmt, listAgentsStmt, listRelAgentsStmt,
		linkTypesStmt, accountRevisionsStmt}
)

// exact is true where the key that an upsert met is byte for byte the one that it brought.
const exactKeyMatch = `(CAST(id AS BINARY) = CAST(VALUES(id) AS BINARY) AND CAST(agent AS BINARY) = CAST(VALUES(agent) AS BINARY))`
