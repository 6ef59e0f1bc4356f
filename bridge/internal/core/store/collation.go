package store

import (
	"cmp"

	"github.com/fairlead/fairlead/proto/cats"
)

// compareRows orders rows like the primary key of Clouddriver's tables: by ID and agent under utf8mb4_unicode_ci. A
// test compares this order with the server's.
//
// The server's order can differ in three cases. In later Unicode versions (MySQL 8's utf8mb4_0900_ai_ci), ` and ^ sort
// differently. Other collations, such as utf8mb4_general_ci, have their own order. compareRows also sorts non-ASCII
// characters last unless they fold to ASCII. Where the orders differ, a transaction may deadlock and is retried.
func compareRows(a, b Row) int {
	// Break ties by byte order. If the server considers several IDs equal, the first in byte order is the one that is
	// stored.
	return cmp.Or(comparePrimaryKeys(a, b), cmp.Compare(a.ID, b.ID), cmp.Compare(a.CachingAgent, b.CachingAgent))
}

// comparePrimaryKeys is like compareRows, but does not break ties by byte order. It returns 0 for rows that the server
// considers to have the same primary key.
func comparePrimaryKeys(a, b Row) int {
	if order := compareCollated(a.ID, b.ID); order != 0 {
		return order
	}
	return compareCollated(a.CachingAgent, b.CachingAgent)
}

// collationOrder lists the ASCII characters that precede the letters, in collation order.
const collationOrder = " `^_-,;:!?.'\"()[]{}@*/\\&#%+<=>|~$0123456789"

// asciiSortWeights maps each ASCII character to its sort weight. The collation ignores characters with weight 0.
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

// compareCollated compares two strings as utf8mb4_unicode_ci does.
func compareCollated(a, b string) int {
	shared := 0 // Most of two IDs is the same.
	for shared < min(len(a), len(b)) && a[shared] == b[shared] && a[shared] < 0x80 {
		shared++
	}
	a, b = a[shared:], b[shared:]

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
