package cats

import "fmt"

// Dialect is the kind of database that holds Clouddriver's cache. It determines the names of tables and caching agents,
// and which IDs can be stored.
type Dialect uint8

// The dialects. MySQL includes MariaDB.
const (
	MySQL Dialect = iota
	PostgreSQL
)

// maxPostgresIDBytes lets two IDs and a type fit in one index entry, which PostgreSQL limits to 2,704 bytes.
const maxPostgresIDBytes = 1100

// ID is like Key.ID, with the dialect's length limit.
func (d Dialect) ID(k Key, account string) (string, error) {
	id := appendID(nil, account, k)
	if length, limit, unit := d.measureID(id); length > limit {
		return "", fmt.Errorf("%w: %s has %d %s, and the limit is %d", ErrTooLong, k, length, unit, limit)
	}
	return string(id), nil
}

// measureID returns the length of an ID and its limit. The length is exact only if it exceeds the limit.
func (d Dialect) measureID(id []byte) (length, limit int, unit string) {
	if d == PostgreSQL {
		return len(id), maxPostgresIDBytes, "bytes"
	}
	if length = len(id); length > MaximumIDLength {
		length = utf16Length(string(id))
	}
	return length, MaximumIDLength, "characters"
}

// CanLinkTo reports whether a type's name fits in the rel_type column.
func (d Dialect) CanLinkTo(t Type) bool { return d == PostgreSQL || len(t) <= MaximumTypeLength }

// SetDialect selects the database for which rows are rendered. The default is MySQL, whose rows every database can
// store. SetDialect does nothing once the inventory has objects.
func (inv *Inventory) SetDialect(d Dialect) {
	for _, t := range inv.tables {
		if len(t.records) > 0 {
			return
		}
	}
	inv.dialect = d
	for _, t := range inv.tables {
		t.dialect = d
	}
}

// AgentName is Dialect.AgentName for MySQL.
func AgentName(account string, t Type, custom bool) string {
	return MySQL.AgentName(account, t, custom)
}

// RelAgentName is Dialect.RelAgentName for MySQL.
func RelAgentName(account string, to Type, custom bool) string {
	return MySQL.RelAgentName(account, to, custom)
}

// AgentPrefix is Dialect.AgentPrefix for MySQL.
func AgentPrefix(account string, relType Type) (prefix string, complete bool) {
	return MySQL.AgentPrefix(account, relType)
}

// MayBeShortened is Dialect.MayBeShortened for MySQL.
func MayBeShortened(agent string) bool { return MySQL.MayBeShortened(agent) }

// TableName is Dialect.TableName for MySQL.
func TableName(namespace string, t Type, rel bool) string { return MySQL.TableName(namespace, t, rel) }
