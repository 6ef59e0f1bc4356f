package diff

import (
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
)

// managedFields holds the entries of an object's metadata.managedFields.
type managedFields []kube.Object

func parseManagedFields(o kube.Object) managedFields {
	return o.NestedObject("metadata").ListField("managedFields")
}

// fieldOwner identifies an entry of managedFields. The manager's name is not enough: a server-side apply,
// "kubectl scale" and "kubectl rollout undo" are all recorded as "kubectl".
type fieldOwner struct{ manager, operation, subresource string }

func ownerOfEntry(entry kube.Object) fieldOwner {
	return fieldOwner{manager: entry.StringField("manager"), operation: entry.StringField("operation"),
		subresource: entry.StringField("subresource")}
}

// ownerOf returns the owner of an existing value, or the zero fieldOwner if that is unknown. Of several owners, it
// returns the one with the most specific entry, and then the one that wrote last.
func (m managedFields) ownerOf(p path) (owner fieldOwner) {
	bestDepth, bestTime := 0, ""
	for _, entry := range m {
		depth, time := ownedDepth(entry.NestedObject("fieldsV1"), p), entry.StringField("time")
		if depth > bestDepth || depth > 0 && depth == bestDepth && time > bestTime {
			bestDepth, bestTime, owner = depth, time, ownerOfEntry(entry)
		}
	}
	return owner
}

// entriesFor returns the entries that own a value or a part of it.
func (m managedFields) entriesFor(p path) (entries managedFields) {
	for _, entry := range m {
		fields := entry.NestedObject("fieldsV1")
		for _, s := range p {
			if fields = childFields(fields, s); len(fields) == 0 {
				break
			}
		}
		if fields != nil {
			entries = append(entries, entry)
		}
	}
	return entries
}

// lastWriteTime returns the time of the newest entry. It returns zero if an entry has no time, like that of a scale.
func (m managedFields) lastWriteTime() (last time.Time) {
	for _, entry := range m {
		written, err := time.Parse(time.RFC3339, entry.StringField("time"))
		if err != nil {
			return time.Time{}
		}
		if written.After(last) {
			last = written
		}
	}
	return last
}

// ownedDepth returns the length of the prefix of a path that a field set owns as a whole, or 0 if there is none.
func ownedDepth(fields kube.Object, p path) int {
	for depth, s := range p {
		if fields = childFields(fields, s); fields == nil {
			return 0
		}
		if len(fields) == 0 {
			return depth + 1
		}
	}
	return 0
}

// childFields returns the part of a field set for a field ("f:NAME") or for a list item ("k:{KEYS}").
func childFields(fields kube.Object, s segment) kube.Object {
	if !s.isItem {
		return fields.NestedObject("f:" + s.name)
	}
	for name := range fields {
		if s.mergeKey != "" && keyOf(parseItemKeys(name), s.mergeKey) == s.name {
			return fields.NestedObject(name)
		}
	}
	return nil
}

// parseItemKeys returns the keys in a name of the form "k:{KEYS}", or nil.
func parseItemKeys(name string) (keys map[string]any) {
	if text, isItem := strings.CutPrefix(name, "k:"); isItem {
		keys, _ = kube.Decode([]byte(text)) // The API server has validated the name.
	}
	return keys
}
