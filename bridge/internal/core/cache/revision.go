package cache

import (
	"hash/crc32"
	"strings"
	"unicode"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/proto/cats"
)

// This file defines the slots of revisions and the values of the application column. Plugins of other releases read
// both (Revisions.java and KeySearch.java), so they must not change.

const (
	// scopeSlotCount is the number of slots among which the namespaces and applications of an account are divided. It
	// limits the number of revisions, even if namespaces come and go.
	scopeSlotCount = 1024
	// accountSlot changes with a write whose scope is unknown.
	accountSlot = 1024
	// clusterKeysSlot and networkPolicyKeysSlot change with any row of their type.
	clusterKeysSlot, networkPolicyKeysSlot = 1025, 1026

	// indexValuePrefix hides the rows from other providers, which share the table of clusters and query that column.
	indexValuePrefix    = "fairlead:"
	maxIndexValueLength = 255
)

// keySlots has the types whose IDs Deck, Gate and Fiat search periodically.
var keySlots = map[cats.Type]int{cats.Clusters: clusterKeysSlot, "networkPolicy": networkPolicyKeysSlot}

// scopeOf returns the namespace or application as it is spelled in an ID. ok is false if the ID has no account.
func scopeOf(id string) (scope string, ok bool) {
	parts := strings.Split(id, ":")
	if len(parts) != 6 {
		return "", false
	}
	return parts[4], true
}

// appendRevisionKeys appends the revisions that the item changes. Applications have none, because Clouddriver also
// deletes their rows. The plugin therefore reads an application and its links for each request.
func (i *writeItem) appendRevisionKeys(keys []store.RevisionKey, account string) []store.RevisionKey {
	if i.typ == cats.Applications {
		return keys
	}
	id := i.row.ID
	if i.link != nil {
		id = i.link.ID
	} else if slot, ok := keySlots[i.typ]; ok {
		keys = append(keys, store.RevisionKey{Slot: slot, Account: account})
	}
	slot := accountSlot
	if scope, ok := scopeOf(id); ok {
		slot = int(crc32.ChecksumIEEE([]byte(scope)) % scopeSlotCount)
	}
	return append(keys, store.RevisionKey{Slot: slot, Account: account})
}

// indexValue returns the value of a row's application column, or "" for NULL. Clouddriver's Kubernetes provider leaves
// that indexed column NULL, and the plugin lets the database search all such rows. They include IDs that are not ASCII,
// because only the database knows which of their characters are equal.
func indexValue(t cats.Type, id string) string {
	if _, ok := keySlots[t]; !ok || strings.ContainsFunc(id, func(r rune) bool { return r > unicode.MaxASCII }) {
		return ""
	}
	scope, ok := scopeOf(id)
	if !ok || len(indexValuePrefix)+len(scope) > maxIndexValueLength {
		return ""
	}
	return indexValuePrefix + scope
}
