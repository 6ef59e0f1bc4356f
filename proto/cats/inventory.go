package cats

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Options are settings of an account that decide what its rows look like.
type Options struct {
	// Leave out objects without the annotation moniker.spinnaker.io/application.
	OnlySpinnakerManaged bool
	// The account's cacheAllApplicationRelationships: every kind belongs to its application.
	AllApplicationRelationships bool
}

// Inventory knows what one account's rows and links are, and turns each change of an object into changes of these. It
// belongs to one goroutine at a time.
type Inventory struct {
	account string
	options Options

	tables    map[Type]*table
	families  map[string]*tableFamily
	links     map[Group]*linkGroup
	selectors selectorIndex
	// Rows to be written whose body is not known: see Missing.
	missingBodies map[*record]struct{}

	tracker changeTracker

	// Scratch space that one Put uses.
	object       object
	encoder      encoder
	relatedKeys  []Key
	desiredEdges []desiredEdge
	pathBuffer   []byte
}

// NewInventory returns an empty inventory of an account.
func NewInventory(account string, options Options) *Inventory {
	inv := &Inventory{
		account:       account,
		options:       options,
		tables:        make(map[Type]*table),
		families:      make(map[string]*tableFamily),
		links:         make(map[Group]*linkGroup),
		missingBodies: make(map[*record]struct{}),
		selectors:     newSelectorIndex(),
		tracker:       newChangeTracker(account),
	}
	inv.ensureTable(Applications).watched = true
	inv.ensureTable(Clusters).watched = true
	return inv
}

// Put takes the present state of an object, as the API server's JSON decodes (map[string]any, int64, float64), and
// returns what changes in Clouddriver's tables: nothing if the row is as before. An error concerns this object alone;
// its earlier row, if any, stays, unless there are changes too (ErrTooMany). The object is neither changed nor kept.
func (inv *Inventory) Put(obj map[string]any) ([]Change, error) {
	o, err := inv.parse(obj)
	if err != nil {
		return nil, err
	}
	if inv.shouldOmit(o) {
		return inv.Delete(o.key), nil
	}
	r := inv.find(o.key)
	if r != nil {
		r.generation = r.table.generation
	}
	body, err := inv.encodeBody(o)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", o.key, err)
	}
	hash := hashOf(body)
	if r != nil && r.present && r.hash == hash && len(inv.missingBodies) == 0 {
		return nil, nil
	}
	if r == nil {
		r = inv.ensureRecord(o.key)
		r.generation = r.table.generation
	}
	r.table.watched = true
	inv.updateRecord(r, o, hash, body, false)
	return inv.collectChanges(), errors.Join(r.idError(), o.referenceError())
}

// Render returns the row of an object that was read again because somebody lacks the row. It returns nothing if the
// records know the object differently or not at all: then it was read before or after a change that its watch tells,
// and the watch is right.
func (inv *Inventory) Render(obj map[string]any) ([]Change, error) {
	o, err := inv.parse(obj)
	if err != nil || inv.shouldOmit(o) {
		return nil, err
	}
	r := inv.find(o.key)
	if r == nil || !r.present {
		return nil, nil
	}
	body, err := inv.encodeBody(o)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", o.key, err)
	}
	hash := hashOf(body)
	if r.hash != hash {
		return nil, nil
	}
	inv.updateRecord(r, o, hash, body, true)
	return inv.collectChanges(), r.idError()
}

// omits tells whether an object is left out of the tables.
func (inv *Inventory) shouldOmit(o *object) bool {
	return isCachingIgnored(o.annotations) || inv.options.OnlySpinnakerManaged && !isSpinnakerManaged(o.annotations)
}

func hashOf(body []byte) uint64 {
	sum := sha256.Sum256(body)
	return binary.BigEndian.Uint64(sum[:8])
}

func isSpinnakerManaged(annotations map[string]any) bool {
	return stringAnnotation(annotations, annotationApplication, optionalString{}).value != ""
}

// problem returns why a present row is not written for a reason of its own.
func (r *record) idError() error {
	if !r.idTooLong {
		return nil
	}
	return fmt.Errorf("%w: %s (limit: %d characters)", ErrTooLong, r.key(), MaximumIDLength)
}

// state records that r is present with this body, and what it states.
func (inv *Inventory) updateRecord(r *record, o *object, hash uint64, body []byte, forceWrite bool) {
	e := &inv.tracker
	e.trackRow(r)
	_, bodyMissing := inv.missingBodies[r]
	if r.hash != hash || forceWrite || bodyMissing || !r.present {
		e.bodies[r] = slices.Clone(body)
		delete(inv.missingBodies, r)
	}
	r.hash = hash
	inv.selectors.update(inv, r, o)
	inv.syncEdges(r, o)
	inv.setPresent(r, true)
	inv.refreshCollisions(r)
	if !r.written && e.bodies[r] != nil && !r.idTooLong {
		r.ensureExtra().body = e.bodies[r]
	}
}

// Delete takes an object out.
func (inv *Inventory) Delete(key Key) []Change {
	r := inv.find(key)
	if r == nil || !r.present || r.table.typ.isLogical() {
		return nil
	}
	inv.remove(r)
	return inv.collectChanges()
}

func (inv *Inventory) remove(r *record) {
	inv.tracker.trackRow(r)
	inv.selectors.remove(inv, r)
	inv.setPresent(r, false)
	for r.outEdges != nil {
		inv.disconnect(r.outEdges)
	}
	r.extra = nil
	delete(inv.missingBodies, r)
	inv.tracker.markForPruning(r)
}

// Begin starts a listing of a kind. What is not Put until End is deleted then.
func (inv *Inventory) Begin(t Type) {
	if t.isLogical() {
		return
	}
	table := inv.ensureTable(t)
	table.generation++
	table.listing, table.watched = true, true
}

// End completes a listing. Without a Begin it does nothing.
func (inv *Inventory) End(t Type) []Change {
	table := inv.tables[t]
	if table == nil || !table.listing {
		return nil
	}
	table.listing = false
	return inv.removeAll(table, func(r *record) bool { return r.generation != table.generation })
}

// Drop takes out a kind that is no longer watched.
func (inv *Inventory) Drop(t Type) []Change {
	table := inv.tables[t]
	if table == nil || t.isLogical() {
		return nil
	}
	table.listing, table.watched = false, false
	return inv.removeAll(table, func(*record) bool { return true })
}

func (inv *Inventory) removeAll(t *table, shouldRemove func(*record) bool) []Change {
	for _, r := range t.records {
		if r.present && shouldRemove(r) {
			inv.remove(r)
		}
	}
	return inv.collectChanges()
}

// Missing returns the keys of rows that must be written and whose bodies are not known, because a row of the same
// folded name stood in their place: their objects are to be read and given to Render. Mostly there are none.
func (inv *Inventory) Missing() []Key {
	var keys []Key
	for r := range inv.missingBodies {
		keys = append(keys, r.key())
	}
	slices.SortFunc(keys, compareKeys)
	return keys
}

// Problems returns what is in the cluster but cannot stand in Clouddriver's tables, sorted by key.
func (inv *Inventory) Problems() []Problem {
	var problems []Problem
	for t, table := range inv.tables {
		if len(t) > MaximumTypeLength && table.rows.count > 0 {
			problems = append(problems, Problem{Key{Type: t}, fmt.Sprintf(
				"cannot write links to this kind: its name has %d characters, and the limit is %d", len(t),
				MaximumTypeLength)})
		}
	}
	for _, f := range inv.families {
		for _, t := range f.tables {
			for _, r := range t.records {
				if err := r.idError(); err != nil && r.present {
					problems = append(problems, Problem{r.key(), err.Error()})
				}
			}
		}
		for _, collisions := range f.byFoldedPath {
			for _, r := range collisions {
				if !r.written && !r.idTooLong {
					problems = append(problems,
						Problem{r.key(), "in MySQL, the ID collides with the ID of " + f.writtenRecord(r).key().String()})
				}
			}
		}
	}
	slices.SortFunc(problems, func(a, b Problem) int { return compareKeys(a.Key, b.Key) })
	return problems
}

func compareKeys(a, b Key) int {
	if c := strings.Compare(string(a.Type), string(b.Type)); c != 0 {
		return c
	}
	if c := strings.Compare(a.Scope, b.Scope); c != 0 {
		return c
	}
	return strings.Compare(a.Name, b.Name)
}

func (inv *Inventory) ensureTable(t Type) *table {
	if table := inv.tables[t]; table != nil {
		return table
	}
	table := &table{typ: t, isCore: t.isLogical() || t.Native(), records: make(map[string]*record)}
	inv.tables[t] = table
	folded := strings.ToLower(string(t))
	f := inv.families[folded]
	if f == nil {
		f = &tableFamily{}
		inv.families[folded] = f
	}
	f.tables = append(f.tables, table)
	table.family = f
	if len(f.tables) == 2 {
		for _, r := range f.tables[0].records {
			if r.present && !r.inFoldIndex {
				f.addToIndex(r)
			}
		}
	}
	return table
}

// find returns the record of a key, or nil.
func (inv *Inventory) find(k Key) *record {
	table := inv.tables[k.Type]
	if table == nil {
		return nil
	}
	if strings.ContainsAny(k.Scope, "/%") {
		return table.records[k.rawPath()]
	}
	inv.pathBuffer = append(append(append(inv.pathBuffer[:0], k.Scope...), '/'), k.Name...)
	return table.records[string(inv.pathBuffer)]
}

// lookup returns the record of a key, a new one if need be.
func (inv *Inventory) ensureRecord(k Key) *record {
	if r := inv.find(k); r != nil {
		return r
	}
	table, path := inv.ensureTable(k.Type), k.rawPath()
	r := &record{table: table, path: path, slashIndex: int32(len(path) - len(k.Name) - 1)}
	inv.tracker.hasher.buffer = appendID(inv.tracker.hasher.buffer[:0], inv.account, k)
	if n := len(inv.tracker.hasher.buffer); n > MaximumIDLength {
		r.idTooLong = utf16Length(string(inv.tracker.hasher.buffer)) > MaximumIDLength
	}
	table.records[path] = r
	switch k.Type {
	case Clusters:
		r.addEdge(inv.ensureRecord(Key{Type: Applications, Name: k.Scope}), edgeClusterApp)
		fallthrough
	case Applications:
		sum := sha256.Sum256(logicalBody(inv.account, k))
		r.hash = binary.BigEndian.Uint64(sum[:8])
	}
	return r
}
