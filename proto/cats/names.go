package cats

import (
	"encoding/hex"
	"fmt"
	"strings"
)

// MaximumTableNamespace is the maximum length of the sql.table-namespace setting. Clouddriver does not start with a
// longer value.
const MaximumTableNamespace = 38

// Limits from Clouddriver's SqlConstraints. PostgreSQL has no limit for caching agent names.
const (
	maxTableNameLength         = 64
	maxPostgresTableNameLength = 63
	maxAgentNameLength         = 127
)

// keptAgentNameLength is how much of a long caching agent name precedes the 32 digits of its hash.
const keptAgentNameLength = maxAgentNameLength - 32

// The classes of the caching agents of Clouddriver's built-in provider.
const (
	coreAgentClass         = "KubernetesCoreCachingAgent"
	unregisteredAgentClass = "KubernetesUnregisteredCustomResourceCachingAgent"
)

// AgentName returns the value of the agent column for rows of a type. It is the name of the caching agent that
// Clouddriver's built-in provider would use with one cache thread. The existing rows therefore stay valid when an
// account moves between that provider and Fairlead. Set custom if the account's customResources list the kind.
func (d Dialect) AgentName(account string, t Type, custom bool) string {
	switch {
	case custom:
		return d.fitAgentName(fmt.Sprintf("%s/CustomKubernetes(%s)[1/1]", account, t))
	case t.isLogical() || t.Native():
		return d.fitAgentName(account + "/" + coreAgentClass + "[1/1]")
	default:
		return d.fitAgentName(account + "/" + unregisteredAgentClass + "[1/1]")
	}
}

// RelAgentName returns the value of the rel_agent column for links to a type, such as "pod:account/KubernetesCore…".
func (d Dialect) RelAgentName(account string, to Type, custom bool) string {
	return d.fitAgentName(string(to) + ":" + d.AgentName(account, to, custom))
}

// AgentPrefix returns the text that starts the rel_agent column of all of an account's links to relType or, if relType
// is empty, the agent column of all its rows. complete reports whether the prefix includes the whole account name. If
// it does not, accounts with similar names have the same prefix.
func (d Dialect) AgentPrefix(account string, relType Type) (prefix string, complete bool) {
	whole := account + "/"
	if relType != "" {
		whole = string(relType) + ":" + whole
	}
	if d == PostgreSQL {
		return whole, true
	}
	prefix, _ = truncateUTF16(whole, keptAgentNameLength)
	return prefix, prefix == whole
}

// MayBeShortened reports whether a value of the agent or rel_agent column has the length of a shortened name.
func (d Dialect) MayBeShortened(agent string) bool {
	return d == MySQL && utf16Length(agent) == maxAgentNameLength
}

// PollingAgentNames returns the values that Clouddriver's built-in provider writes to the agent column for an account
// with up to maxThreads cache threads. It omits the caching agents of declared custom resources.
func PollingAgentNames(account string, maxThreads int) (names []string) {
	for threads := 1; threads <= maxThreads; threads++ {
		for thread := 1; thread <= threads; thread++ {
			for _, class := range []string{coreAgentClass, unregisteredAgentClass} {
				names = append(names, shortenAgentName(fmt.Sprintf("%s/%s[%d/%d]", account, class, thread, threads)))
			}
		}
	}
	return names
}

// TableName returns the name of the table for a type's rows or, if rel is true, for its links
// (SqlNames.checkTableName). namespace is Clouddriver's sql.table-namespace, which is usually empty and at most
// MaximumTableNamespace characters long.
func (d Dialect) TableName(namespace string, t Type, rel bool) string {
	base, suffix := "cats_v1_", ""
	if namespace != "" {
		base += namespace + "_"
	}
	if rel {
		suffix = "_rel"
	}
	if d == PostgreSQL {
		// Clouddriver does not quote the name, so the server folds it to lowercase.
		return strings.ToLower(shortenTableName(base, sanitizeTableName(string(t)), suffix, maxPostgresTableNameLength))
	}
	return shortenTableName(base, sanitizeTableName(string(t)), suffix, maxTableNameLength)
}

func shortenTableName(base, name, suffix string, limit int) string {
	if len(base)+len(name)+len(suffix) < limit {
		return base + name + suffix
	}
	hash := murmurHex(name + suffix)[:16]
	// Clouddriver keeps available+1 characters, so a shortened name is exactly as long as the limit.
	available := limit - len(base) - len(suffix) - len(hash) - 1
	if available >= 0 {
		return base + truncate(name, available+1) + hash + suffix
	}
	if available += len(suffix); available >= 0 {
		return base + truncate(name, available+1) + hash
	}
	// The namespace is too long for Clouddriver to start. Return a unique name, which MySQL rejects as too long.
	return base + hash + suffix
}

// sanitizeTableName replaces characters outside [A-Za-z0-9_] with underscores. Clouddriver replaces each UTF-16 code
// unit.
func sanitizeTableName(s string) string {
	return strings.Map(func(r rune) rune {
		if r == '_' || r >= '0' && r <= '9' || r >= 'A' && r <= 'Z' || r >= 'a' && r <= 'z' {
			return r
		}
		return '_'
	}, s)
}

// fitAgentName returns a caching agent name as Clouddriver stores it.
func (d Dialect) fitAgentName(agent string) string {
	if d == PostgreSQL {
		return agent
	}
	return shortenAgentName(agent)
}

// shortenAgentName mirrors SqlNames.checkAgentName. It truncates a long name, always keeping the part before the first
// colon, and appends the name's hash.
func shortenAgentName(agent string) string {
	if utf16Length(agent) <= maxAgentNameLength {
		return agent
	}
	hash := murmurHex(agent)
	colon := strings.IndexByte(agent, ':')
	if colon >= 0 {
		colon = utf16Length(agent[:colon])
	}
	if colon > maxAgentNameLength-2 {
		colon = -1 // Clouddriver rejects such a type
	}
	kept, split := truncateUTF16(agent, max(keptAgentNameLength, colon+1))
	if split {
		kept += "?" // Java encodes half of a surrogate pair as a question mark.
	}
	return kept + hash[:min(len(hash), maxAgentNameLength-colon-1)]
}

// truncateUTF16 returns the whole characters within the first n UTF-16 code units of s. split reports whether the limit
// falls inside the next character.
func truncateUTF16(s string, n int) (prefix string, split bool) {
	if len(s) <= n {
		return s, false
	}
	for i, r := range s {
		units := utf16Length(string(r))
		if units > n {
			return s[:i], n > 0
		}
		n -= units
	}
	return s, false
}

func truncate(s string, n int) string { return s[:min(n, len(s))] }

// murmurHex returns Guava's Hashing.murmur3_128() of s in hexadecimal.
func murmurHex(s string) string {
	sum := murmur3([]byte(s))
	return hex.EncodeToString(sum[:])
}
