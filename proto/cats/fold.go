package cats

import (
	"bytes"
	"slices"
	"strings"
	"unicode/utf8"
)

// caseFoldedTables is a set of tables whose types differ only in case. MySQL cannot distinguish their IDs, so their
// rows can collide.
type caseFoldedTables struct {
	tables []*table
	// byFoldedPath indexes records by the result of Fold for their path. It holds only the paths that may have a
	// collision.
	byFoldedPath map[string][]*record
}

// SameID reports whether MySQL treats two IDs as equal under the utf8mb4_unicode_ci collation.
func SameID(a, b string) bool { return a == b || Fold(a) == Fold(b) }

// Fold returns a canonical form of s that is the same for all strings that utf8mb4_unicode_ci treats as equal. That
// collation ignores case, accents and trailing spaces, and does not distinguish characters outside the Basic
// Multilingual Plane.
func Fold(s string) string {
	var folded strings.Builder
	for _, r := range s {
		switch {
		case r < utf8.RuneSelf && r >= ' ' && r != 0x7f:
			if r >= 'A' && r <= 'Z' {
				r += 'a' - 'A'
			}
			folded.WriteByte(byte(r))
		case r > 0xffff:
			folded.WriteRune(utf8.RuneError)
		default:
			if i, ok := slices.BinarySearchFunc(folds[:], uint16(r), func(f struct {
				from uint16
				to   string
			}, r uint16,
			) int {
				return int(f.from) - int(r)
			}); ok {
				folded.WriteString(folds[i].to)
			} else {
				folded.WriteRune(r)
			}
		}
	}
	return strings.TrimRight(folded.String(), " ")
}

// isFoldedPath reports whether Fold leaves a path unchanged. Two different paths with this property cannot collide in
// MySQL.
func isFoldedPath(path string) bool {
	for i := range len(path) {
		c := path[i]
		if c >= 0x80 || c >= 'A' && c <= 'Z' || c == ';' || c < ' ' || c == 0x7f {
			return false
		}
	}
	return path == "" || path[len(path)-1] != ' '
}

// add registers a record whose object now exists. It indexes the record only if its ID may collide with another ID.
func (f *caseFoldedTables) add(r *record) {
	if !r.inFoldIndex && len(f.tables) == 1 && isFoldedPath(r.path) {
		if len(f.byFoldedPath) == 0 || f.byFoldedPath[r.path] == nil {
			return
		}
	}
	f.addToIndex(r)
}

func (f *caseFoldedTables) addToIndex(r *record) {
	folded := Fold(r.entryKey())
	r.inFoldIndex = true
	collisions := f.byFoldedPath[folded]
	if collisions == nil {
		// Records whose path is already in folded form are not indexed until they collide. Find such records and index
		// them now.
		for _, t := range f.tables {
			if p := t.records[folded]; p != nil && p != r && p.exists {
				p.inFoldIndex = true
				collisions = append(collisions, p)
			}
		}
	}
	if f.byFoldedPath == nil {
		f.byFoldedPath = make(map[string][]*record)
	}
	f.byFoldedPath[folded] = append(collisions, r)
}

// remove unregisters a record whose object no longer exists, and returns the records that collided with it.
func (f *caseFoldedTables) remove(r *record) []*record {
	if !r.inFoldIndex {
		return nil
	}
	r.inFoldIndex = false
	folded := Fold(r.entryKey())
	collisions := slices.DeleteFunc(f.byFoldedPath[folded], func(o *record) bool { return o == r })
	if len(collisions) == 0 {
		delete(f.byFoldedPath, folded)
		return nil
	}
	f.byFoldedPath[folded] = collisions
	return collisions
}

// collisions returns the records of all existing objects whose IDs collide with that of r, including r. It returns nil
// if r is not in byFoldedPath.
func (f *caseFoldedTables) collisions(r *record) []*record {
	if !r.inFoldIndex {
		return nil
	}
	return f.byFoldedPath[Fold(r.entryKey())]
}

// sortsFirstAmongCollisions reports whether r sorts first, in byte order, among the records that collide with it.
func (f *caseFoldedTables) sortsFirstAmongCollisions(r *record) bool {
	for _, o := range f.collisions(r) {
		if o != r && canCollide(o, r) && compareIDs(o, r) < 0 {
			return false
		}
	}
	return true
}

// canCollide reports whether two records with the same folded path have the same key in the database. PostgreSQL
// compares exactly, but a colon and a semicolon in a name still result in the same ID.
func canCollide(a, b *record) bool {
	return a.table.dialect == MySQL || bytes.Equal(appendID(nil, "", a.key()), appendID(nil, "", b.key()))
}

// compareIDs orders records by ID, and by path if their IDs are identical.
func compareIDs(a, b *record) int {
	if c := bytes.Compare(appendID(nil, "", a.key()), appendID(nil, "", b.key())); c != 0 {
		return c
	}
	return strings.Compare(a.path, b.path)
}
