package cats

import (
	"bytes"
	"slices"
)

// changeTracker collects the changes made by one Inventory call. It saves the state of each row and link before its
// first modification, for comparison with the final state.
type changeTracker struct {
	hasher          linkHasher
	rowsBefore      map[*record]rowState
	linksBefore     map[recordPair]bool
	newBodies       map[*record][]byte
	pruneCandidates []*record // records that may no longer be needed
}

type rowState struct {
	hash   uint64
	hasRow bool
}

func newChangeTracker(account string) changeTracker {
	e := changeTracker{rowsBefore: make(map[*record]rowState), linksBefore: make(map[recordPair]bool),
		newBodies: make(map[*record][]byte)}
	e.hasher.reset(account)
	return e
}

func (e *changeTracker) trackRow(r *record) {
	if _, ok := e.rowsBefore[r]; !ok {
		e.rowsBefore[r] = rowState{r.hash, r.hasRow}
	}
}

func (e *changeTracker) trackLink(from, to *record) {
	p := recordPair{from, to}
	if _, ok := e.linksBefore[p]; !ok {
		e.linksBefore[p] = shouldLink(from, to)
	}
}

// trackEdge saves the current state of the links that an edge between two records can produce. An edge to an
// application or cluster produces only one link, which points from the application or cluster back to the member.
func (e *changeTracker) trackEdge(from, to *record, kind edgeKind) {
	e.trackLink(to, from)
	if kind != edgeApp && kind != edgeCluster && kind != edgeClusterApp {
		e.trackLink(from, to)
	}
}

func (e *changeTracker) markForPruning(r *record) { e.pruneCandidates = append(e.pruneCandidates, r) }

// desiredEdge is an edge that a record should have.
type desiredEdge struct {
	to   *record
	kind edgeKind
}

// syncEdges updates a record's edges to match the references in its object.
func (inv *Inventory) syncEdges(r *record, o *object) {
	desired := inv.desiredEdges[:0]
	for _, k := range o.owners {
		desired = append(desired, desiredEdge{inv.ensureRecord(k), edgeOwner})
	}
	if o.involvedObject.Type != "" {
		desired = append(desired, desiredEdge{inv.ensureRecord(o.involvedObject), edgeInvolvedObject})
	}
	if o.app.Type != "" {
		desired = append(desired, desiredEdge{inv.ensureRecord(o.app), edgeApp})
	}
	if o.cluster.Type != "" {
		desired = append(desired, desiredEdge{inv.ensureRecord(o.cluster), edgeCluster})
	}
	for _, name := range o.referencedServices {
		desired = append(desired, desiredEdge{inv.ensureRecord(Key{typeService, o.key.Scope, name}), edgeService})
	}
	inv.desiredEdges = desired
	for e := r.outEdges; e != nil; {
		next := e.nextOut
		if e.kind != edgeSelector && !slices.Contains(desired, desiredEdge{e.to, e.kind}) {
			inv.disconnectEdge(e)
		}
		e = next
	}
	for _, s := range desired {
		if !r.hasEdge(s) {
			inv.connectRecords(r, s.to, s.kind)
		}
	}
}

func (r *record) hasEdge(s desiredEdge) bool {
	for e := range r.edgesTo(s.to) {
		if e.kind == s.kind {
			return true
		}
	}
	return false
}

func (inv *Inventory) connectRecords(from, to *record, kind edgeKind) {
	inv.tracker.trackEdge(from, to, kind)
	from.addEdge(to, kind)
	if kind.isMembership() && from.hasRow {
		inv.adjustMemberCount(from, to, 1)
	}
}

func (inv *Inventory) disconnectEdge(e *edge) {
	from, to := e.from, e.to
	inv.tracker.trackEdge(from, to, e.kind)
	if e.kind.isMembership() && from.hasRow {
		inv.adjustMemberCount(from, to, -1)
	}
	from.removeEdge(e)
	if to.inEdges == nil {
		inv.tracker.markForPruning(to)
	}
}

// adjustMemberCount adds n to the member count of an application or cluster. As in Clouddriver's built-in provider,
// custom resources do not count as members.
func (inv *Inventory) adjustMemberCount(member, group *record, n int32) {
	if !member.table.cachedByCoreAgent {
		return
	}
	group.memberCount += n
	inv.setExists(group, group.memberCount > 0)
}

func (inv *Inventory) setExists(r *record, present bool) {
	if r.exists == present {
		inv.updateHasRow(r)
		return
	}
	inv.tracker.trackRow(r)
	r.exists = present
	if present {
		r.table.foldedTables.add(r)
		inv.updateCollidingRecords(r)
		inv.updateHasRow(r)
		return
	}
	collisions := r.table.foldedTables.remove(r)
	inv.updateHasRow(r)
	for _, o := range collisions {
		inv.updateHasRow(o)
	}
}

// updateCollidingRecords calls updateHasRow for each record whose ID MySQL treats as equal to the ID of r. Only one of
// those records may have a row.
func (inv *Inventory) updateCollidingRecords(r *record) {
	for _, o := range r.table.foldedTables.collisions(r) {
		inv.updateHasRow(o)
	}
}

// updateHasRow recomputes whether a record has a row in the database. If the result changed, it updates the record's
// links and the member counts of its application and cluster.
func (inv *Inventory) updateHasRow(r *record) {
	written := r.exists && !r.idTooLong && r.table.foldedTables.sortsFirstAmongCollisions(r)
	if written == r.hasRow {
		return
	}
	inv.tracker.trackRow(r)
	for e := r.outEdges; e != nil; e = e.nextOut {
		inv.tracker.trackEdge(r, e.to, e.kind)
	}
	for e := r.inEdges; e != nil; e = e.nextIn {
		inv.tracker.trackEdge(e.from, r, e.kind)
	}
	r.hasRow = written
	n := int32(1)
	if !written {
		n = -1
	}
	for e := r.outEdges; e != nil; e = e.nextOut {
		if e.isMembership() {
			inv.adjustMemberCount(r, e.to, n)
		}
	}
}

// collectChanges returns the tracked changes and resets the tracker. Row changes come first, sorted by key, and link
// changes follow, sorted by ID. Rows are deleted before others are written, because MySQL may treat a new row's ID as
// equal to a deleted one.
func (inv *Inventory) collectChanges() []Change {
	e := &inv.tracker
	var changes []Change
	for r, before := range e.rowsBefore {
		changes = inv.appendRowChange(changes, r, before)
	}
	slices.SortFunc(changes, func(a, b Change) int {
		if a.Kind != b.Kind {
			return int(b.Kind) - int(a.Kind)
		}
		return compareKeys(a.Key, b.Key)
	})
	changes = inv.appendLinkChanges(changes)
	for i := 0; i < len(e.pruneCandidates); i++ {
		inv.pruneRecord(e.pruneCandidates[i])
	}
	e.pruneCandidates = e.pruneCandidates[:0]
	e.rowsBefore, e.linksBefore, e.newBodies = resetMap(e.rowsBefore), resetMap(e.linksBefore), resetMap(e.newBodies)
	return changes
}

// resetMap returns an empty map. It reuses m unless m has grown so large that clearing it repeatedly would be slow.
func resetMap[K comparable, V any](m map[K]V) map[K]V {
	if len(m) > 1024 {
		return make(map[K]V)
	}
	clear(m)
	return m
}

func (inv *Inventory) appendRowChange(changes []Change, r *record, before rowState) []Change {
	rows := &r.table.rowDigest
	if before.hasRow {
		rows.remove(before.hash)
	}
	if r.hasRow {
		rows.add(r.hash)
	}
	if !r.hasRow {
		delete(inv.missingBodies, r)
		if before.hasRow {
			changes = append(changes, Change{Kind: DeleteRow, Key: r.key()})
		}
		return changes
	}
	if !before.hasRow && r.table.pageCursor != nil {
		r.table.pageCursor.unsortedRecords = append(r.table.pageCursor.unsortedRecords, r)
	}
	body := inv.tracker.newBodies[r]
	if body == nil && !before.hasRow {
		body = inv.storedBody(r)
		if body == nil {
			inv.missingBodies[r] = struct{}{}
		}
	}
	if body != nil {
		changes = append(changes, Change{Kind: PutRow, Key: r.key(), Body: body})
		if r.optionalFields != nil {
			r.optionalFields.body = nil
		}
	}
	return changes
}

// storedBody returns a row's body if it is available without the Kubernetes object, and nil otherwise. The bodies of
// applications and clusters can always be rebuilt. The body of an object is kept only while an ID collision prevents
// its row from being written.
func (inv *Inventory) storedBody(r *record) []byte {
	if r.table.typ.isLogical() {
		return encodeLogicalBody(inv.account, r.key())
	}
	if r.optionalFields != nil {
		return r.optionalFields.body
	}
	return nil
}

func (inv *Inventory) appendLinkChanges(changes []Change) []Change {
	type hashedChange struct {
		sum    linkHash
		change Change
	}
	var found []hashedChange
	for p, before := range inv.tracker.linksBefore {
		after := shouldLink(p.from, p.to)
		if after == before {
			continue
		}
		link := Link{p.from.key(), p.to.key()}
		sum := inv.tracker.hasher.sum(link.From, link.To)
		group := inv.ensureLinkGroup(p)
		kind := PutLink
		if after {
			group.linkDigest.add(sum.digest())
			if group.pageCursor != nil {
				group.pageCursor.unsortedLinks = append(group.pageCursor.unsortedLinks, hashedLink{sum, p})
			}
		} else {
			kind = DeleteLink
			group.linkDigest.remove(sum.digest())
		}
		found = append(found, hashedChange{sum, Change{Kind: kind, Link: link}})
	}
	slices.SortFunc(found, func(a, b hashedChange) int { return bytes.Compare(a.sum[:], b.sum[:]) })
	for _, f := range found {
		changes = append(changes, f.change)
	}
	return changes
}

func (inv *Inventory) ensureLinkGroup(p recordPair) *linkGroup {
	g := Group{p.from.table.typ, p.to.table.typ}
	group := inv.linkGroups[g]
	if group == nil {
		group = &linkGroup{}
		inv.linkGroups[g] = group
	}
	return group
}

// pruneRecord deletes a record if its object does not exist and no other record references it.
func (inv *Inventory) pruneRecord(r *record) {
	if r.exists || r.inEdges != nil || r.table.records[r.path] != r {
		return
	}
	for r.outEdges != nil {
		to := r.outEdges.to
		r.removeEdge(r.outEdges)
		if to.inEdges == nil {
			inv.tracker.markForPruning(to)
		}
	}
	delete(r.table.records, r.path)
}

func (r *record) ensureOptionalFields() *optionalRecordFields {
	if r.optionalFields == nil {
		r.optionalFields = &optionalRecordFields{}
	}
	return r.optionalFields
}

// recordWithRow returns the record that has the row among the records whose IDs collide with that of r. It returns r if
// none of them has a row.
func (f *caseFoldedTables) recordWithRow(r *record) *record {
	for _, o := range f.collisions(r) {
		if o.hasRow && canCollide(o, r) {
			return o
		}
	}
	return r
}
