package store

import (
	"cmp"

	"github.com/fairlead/fairlead/proto/cats"
)

// compareRows orders rows like the primary key of Clouddriver's tables: by ID and agent under utf8mb4_unicode_ci. A
// test compares this with the server's order, and with later Unicode versions (MySQL 8's utf8mb4_0900_ai_ci), in which
// only ` and ^ sort differently. Other collations, such as utf8mb4_general_ci, have a different order. Non-ASCII
// characters that do not fold to ASCII sort last, which may also differ from the server. Where the orders differ, a
// transaction may deadlock and is retried.
func compareRows(a, b Row) int {
	// Among IDs that the server considers equal, the first in byte order is stored.
	return cmp.Or(comparePrimaryKeys(a, b), cmp.Compare(a.ID, b.ID), cmp.Compare(a.Agent, b.Agent))
}

// compareKeys is compareRows without the byte order tiebreak: rows with the same primary key compare equal.
func comparePrimaryKeys(a, b Row) int {
	return cmp.Or(compareCollated(a.ID, b.ID), compareCollated(a.Agent, b.Agent))
}

// collationOrder lists the ASCII characters that precede the letters, in collation order.
const collationOrder = " `^_-,;:!?.'\"()[]{}@*/\\&#%+<=>|~$0123456789"

// weights maps each ASCII character to its sort weight. The collation ignores characters with weight 0.
var asciiSortWeights = func() (w [128]uint8) {
	for i := range len(collationOrder) {
		w[collationOrder[i]] = uint8(i + 6)
	}
	for i, space := range []byte{'\t', '\n', '\v', '\f', '\r'} {
		w[space] = uint8(i + 1)
	}
	for c := byte('a'); c <= 'z'; c++ {
		w[c] = uint8(len(collationOrder)) + 6 + c - 'a'
		w[c-'a'+'A'] = w[c]
	}
	return w
}()

// compareCollated compares two strings under the collation.
func compareCollated(a, b string) int {
	if !isASCII(a) || !isASCII(b) {
		a, b = cats.Fold(a), cats.Fold(b)
	}
	i, j := 0, 0
	for {
		for i < len(a) && sortWeight(a[i]) == 0 {
			i++
		}
		for j < len(b) && sortWeight(b[j]) == 0 {
			j++
		}
		if i == len(a) || j == len(b) {
			return cmp.Compare(len(a)-i, len(b)-j)
		}
		if c := cmp.Compare(sortWeight(a[i]), sortWeight(b[j])); c != 0 {
			return c
		}
		i, j = i+1, j+1
	}
}

func sortWeight(c byte) uint8 {
	if c >= 0x80 {
		return c
	}
	return asciiSortWeights[c]
}

func isASCII(s string) bool {
	for i := range len(s) {
		if s[i] >= 0x80 {
			return false
		}
	}
	return true
}
