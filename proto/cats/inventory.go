package cats

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Options holds the account settings that affect how rows are rendered.
type Options struct {
	// OnlySpinnakerManaged omits objects that lack the moniker.spinnaker.io/application annotation.
	OnlySpinnakerManaged bool
	// AllApplicationRelationships links objects of every kind to their application. It is the account's
	// cacheAllApplicationRelationships setting.
	AllApplicationRelationships bool
}

// Inventory tracks one account's rows and links, and converts object changes into row and link changes. It is not safe
// for concurrent use.
type Inventory struct {
	account string
	options Options
	dialect Dialect

	tables             map[Type]*table
	tablesByFoldedType map[string]*caseFoldedTables
	linkGroups         map[Group]*linkGroup
	selectors          selectorIndex
	// missingBodies holds the rows that must be written but whose bodies are unavailable. See Missing.
	missingBodies map[*record]struct{}

	tracker changeTracker

	// The remaining fields are scratch space that each Put reuses.
	scratchObject object
	encoder       encoder
	relatedKeys   []Key
	desiredEdges  []desiredEdge
	pathBuffer    []byte
}

// NewInventory returns an empty inventory for an account.
func NewInventory(account string, options Options) *Inventory {
	inv := &Inventory{
		account:            account,
		options:            options,
		tables:             make(map[Type]*table),
		tablesByFoldedType: make(map[string]*caseFoldedTables),
		linkGroups:         make(map[Group]*linkGroup),
		missingBodies:      make(map[*record]struct{}),
		selectors:          newSelectorIndex(),
		tracker:            newChangeTracker(account),
	}
	inv.ensureTable(Applications).isWatched = true
	inv.ensureTable(Clusters).isWatched = true
	return inv
}

// Put records the current state of an object and returns the resulting changes to Clouddriver's tables, or nil if the
// row is unchanged. The object must be decoded JSON (map[string]any, int64, float64), and is neither modified nor
// retained.
//
// An error affects only this object, whose previous row usually stays unchanged. With some errors, such as ErrTooMany,
// Put also returns changes, which the caller must still apply.
func (inv *Inventory) Put(obj map[string]any) ([]Change, error) {
	o, err := inv.parseObject(obj)
	if err != nil {
		return nil, err
	}
	if inv.shouldOmit(o) {
		return inv.Delete(o.key), nil
	}
	r := inv.findRecord(o.key)
	if r != nil {
		r.listGeneration = r.table.listGeneration
	}
	body, err := inv.encodeBody(o)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", o.key, err)
	}
	hash := hashBody(body)
	if r != nil && r.exists && r.hash == hash && len(inv.missingBodies) == 0 {
		return nil, nil
	}
	if r == nil {
		r = inv.ensureRecord(o.key)
		r.listGeneration = r.table.listGeneration
	}
	r.table.isWatched = true
	inv.updateRecord(r, o, hash, body, false)
	return inv.collectChanges(), errors.Join(r.idError(), o.referenceError())
}

// Render returns the row of an object that was fetched again because its row is missing from the database. It returns
// nil if the object differs from the state last passed to Put. In that case the object changed during the fetch, and
// the watch will deliver the current state.
func (inv *Inventory) Render(obj map[string]any) ([]Change, error) {
	o, err := inv.parseObject(obj)
	if err != nil || inv.shouldOmit(o) {
		return nil, err
	}
	r := inv.findRecord(o.key)
	if r == nil || !r.exists {
		return nil, nil
	}
	body, err := inv.encodeBody(o)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", o.key, err)
	}
	hash := hashBody(body)
	if r.hash != hash {
		return nil, nil
	}
	inv.updateRecord(r, o, hash, body, true)
	return inv.collectChanges(), r.idError()
}

// shouldOmit reports whether an object is excluded from the tables.
func (inv *Inventory) shouldOmit(o *object) bool {
	return isCachingIgnored(o.annotations) || inv.options.OnlySpinnakerManaged && !isSpinnakerManaged(o.annotations)
}

func hashBody(body []byte) uint64 {
	sum := sha256.Sum256(body)
	return binary.BigEndian.Uint64(sum[:8])
}

func isSpinnakerManaged(annotations map[string]any) bool {
	return stringAnnotation(annotations, annotationApplication, optionalString{}).value != ""
}

// idError returns an error if the record's ID is too long to be written.
func (r *record) idError() error {
	if !r.idTooLong {
		return nil
	}
	_, limit, unit := r.table.dialect.measureID(nil)
	return fmt.Errorf("%w: %s (limit: %d %s)", ErrTooLong, r.key(), limit, unit)
}

// updateRecord records that the object of r exists and has the given body. It also updates the edges of r from the
// references in o.
func (inv *Inventory) updateRecord(r *record, o *object, hash uint64, body []byte, forceWrite bool) {
	e := &inv.tracker
	e.trackRow(r)
	_, bodyMissing := inv.missingBodies[r]
	if r.hash != hash || forceWrite || bodyMissing || !r.exists {
		e.newBodies[r] = slices.Clone(body)
		delete(inv.missingBodies, r)
	}
	r.hash = hash
	inv.selectors.update(inv, r, o)
	inv.syncEdges(r, o)
	inv.setExists(r, true)
	inv.updateCollidingRecords(r)
	if !r.hasRow && e.newBodies[r] != nil && !r.idTooLong {
		r.ensureOptionalFields().body = e.newBodies[r]
	}
}

// Delete removes an object and returns the resulting changes.
func (inv *Inventory) Delete(key Key) []Change {
	r := inv.findRecord(key)
	if r == nil || !r.exists || r.table.typ.isLogical() {
		return nil
	}
	inv.removeRecord(r)
	return inv.collectChanges()
}

func (inv *Inventory) removeRecord(r *record) {
	inv.tracker.trackRow(r)
	inv.selectors.remove(inv, r)
	inv.setExists(r, false)
	for r.outEdges != nil {
		inv.disconnectEdge(r.outEdges)
	}
	r.optionalFields = nil
	delete(inv.missingBodies, r)
	inv.tracker.markForPruning(r)
}

// Begin marks the start of a complete list of a kind's objects. The matching call of End deletes every object of the
// kind that was not passed to Put in between.
func (inv *Inventory) Begin(t Type) {
	if t.isLogical() {
		return
	}
	table := inv.ensureTable(t)
	table.listGeneration++
	table.listInProgress, table.isWatched = true, true
}

// End marks the end of a complete list of a kind's objects. It deletes the objects that were not passed to Put since
// Begin, and returns the resulting changes. It does nothing without a preceding Begin.
func (inv *Inventory) End(t Type) []Change {
	table := inv.tables[t]
	if table == nil || !table.listInProgress {
		return nil
	}
	table.listInProgress = false
	return inv.removeMatching(table, func(r *record) bool { return r.listGeneration != table.listGeneration })
}

// Drop removes all objects of a kind that is no longer watched.
func (inv *Inventory) Drop(t Type) []Change {
	table := inv.tables[t]
	if table == nil || t.isLogical() {
		return nil
	}
	table.listInProgress, table.isWatched = false, false
	return inv.removeMatching(table, func(*record) bool { return true })
}

func (inv *Inventory) removeMatching(t *table, shouldRemove func(*record) bool) []Change {
	for _, r := range t.records {
		if r.exists && shouldRemove(r) {
			inv.removeRecord(r)
		}
	}
	return inv.collectChanges()
}

// Missing returns the keys of rows that must be written but whose bodies were not retained. This happens when a row
// with a colliding ID was written in their place and has since been deleted. The caller should fetch those objects and
// pass them to Render. The result is usually empty.
func (inv *Inventory) Missing() []Key {
	var keys []Key
	for r := range inv.missingBodies {
		keys = append(keys, r.key())
	}
	slices.SortFunc(keys, compareKeys)
	return keys
}

// Problems returns the items that exist in the cluster but cannot be stored in Clouddriver's tables, sorted by key.
func (inv *Inventory) Problems() []Problem {
	var problems []Problem
	for t, table := range inv.tables {
		if !inv.dialect.CanLinkTo(t) && table.rowDigest.count > 0 {
			problems = append(problems, Problem{Key{Type: t}, fmt.Sprintf(
				"cannot write links to this kind: its name has %d characters, and the limit is %d", len(t),
				MaximumTypeLength)})
		}
	}
	for _, f := range inv.tablesByFoldedType {
		for _, t := range f.tables {
			if !t.mayHaveLongIDs {
				continue
			}
			for _, r := range t.records {
				if err := r.idError(); err != nil && r.exists {
					problems = append(problems, Problem{r.key(), err.Error()})
				}
			}
		}
		for _, collisions := range f.byFoldedPath {
			for _, r := range collisions {
				if !r.hasRow && !r.idTooLong {
					text := "the ID collides with the ID of " + f.recordWithRow(r).key().String()
					if inv.dialect == MySQL {
						text = "in MySQL, " + text
					}
					problems = append(problems, Problem{r.key(), text})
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
	table := &table{typ: t, dialect: inv.dialect, cachedByCoreAgent: t.isLogical() || t.Native(),
		records: make(map[string]*record)}
	inv.tables[t] = table
	folded := strings.ToLower(string(t))
	f := inv.tablesByFoldedType[folded]
	if f == nil {
		f = &caseFoldedTables{}
		inv.tablesByFoldedType[folded] = f
	}
	f.tables = append(f.tables, table)
	table.foldedTables = f
	if len(f.tables) == 2 {
		for _, r := range f.tables[0].records {
			if r.exists && !r.inFoldIndex {
				f.addToIndex(r)
			}
		}
	}
	return table
}

// findRecord returns the record for a key, or nil.
func (inv *Inventory) findRecord(k Key) *record {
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

// ensureRecord returns the record for a key, creating it if necessary.
func (inv *Inventory) ensureRecord(k Key) *record {
	if r := inv.findRecord(k); r != nil {
		return r
	}
	table, path := inv.ensureTable(k.Type), k.rawPath()
	r := &record{table: table, path: path, slashIndex: int32(len(path) - len(k.Name) - 1)}
	inv.tracker.hasher.buffer = appendID(inv.tracker.hasher.buffer[:0], inv.account, k)
	length, limit, _ := inv.dialect.measureID(inv.tracker.hasher.buffer)
	r.idTooLong = length > limit
	if r.idTooLong {
		table.mayHaveLongIDs = true
	}
	table.records[path] = r
	switch k.Type {
	case Clusters:
		r.addEdge(inv.ensureRecord(Key{Type: Applications, Name: k.Scope}), edgeClusterApp)
		fallthrough
	case Applications:
		sum := sha256.Sum256(encodeLogicalBody(inv.account, k))
		r.hash = binary.BigEndian.Uint64(sum[:8])
	}
	return r
}
