package cats

import "strings"

// record is what an inventory knows of one row: of an object that was Put, of an application or cluster with members,
// or of one that others only refer to.
type record struct {
	table      *table
	path       string // Key.path; the scope ends at slash
	slashIndex int32
	// Rows that make an application or cluster exist.
	memberCount int32
	hash        uint64 // first 64 bits of the body's SHA-256
	// What this record states, and what others state about it.
	outEdges, inEdges *edge
	extra             *recordExtra
	generation        uint32 // the table's generation when it was last Put
	present           bool   // the object exists, or the application or cluster has members
	written           bool   // its row is written
	inFoldIndex       bool   // it is among the table family's folded names
	idTooLong         bool   // its id does not fit
}

// more holds what few records need.
type recordExtra struct {
	// A service's selector or a replica set's labels (hashLabels), while they are indexed.
	selector, labels []uint64
	indexLabel       uint64 // the selector's entry by which the service is indexed
	// The body of a row that is not written because another of the same folded name is.
	body []byte
}

func (r *record) key() Key {
	return Key{Type: r.table.typ, Scope: unescapeScope(r.path[:r.slashIndex]), Name: r.path[r.slashIndex+1:]}
}

// outPath is Key.Path.
func (r *record) entryKey() string { return strings.ReplaceAll(r.path, ";", ":") }

// edge is a relation that the record from states about the record to.
type edge struct {
	from, to       *record
	nextOut        *edge
	prevIn, nextIn *edge
	kind           edgeKind
}

type edgeKind uint8

const (
	// Inline in from's body; the way back is a link.
	edgeOwner      edgeKind = iota + 1
	edgeInvolved            // an event and its subject
	edgeApp                 // counts as a member
	edgeCluster             // counts as a member
	edgeClusterApp          // a cluster and its application
	// Both directions are links.
	edgeService  // an ingress or stateful set and a service
	edgeSelector // a replica set and a service that selects its pods
)

func (k edgeKind) isInline() bool     { return k < edgeService }
func (k edgeKind) isMembership() bool { return k == edgeApp || k == edgeCluster }

// holds tells whether the edge's links may be written: while both rows are, and as in stock Clouddriver only between
// kinds that one caching agent loads. Applications and clusters belong to every agent.
func (e *edge) isActive() bool {
	if !e.from.written || !e.to.written {
		return false
	}
	return e.from.table.isCore == e.to.table.isCore || e.isMembership()
}

func (e *edge) isMembership() bool { return e.kind.isMembership() }

// edgesTo lists what a record states about another one, some of it twice. Each such edge is among those that leave the
// one and among those that reach the other: it reads both lists at once, and the shorter one ends it. A popular record
// has many that come in, and an odd one many that go out.
func (r *record) edgesTo(to *record) func(func(*edge) bool) {
	return func(yield func(*edge) bool) {
		for out, in := r.outEdges, to.inEdges; out != nil && in != nil; out, in = out.nextOut, in.nextIn {
			if out.to == to && !yield(out) || in.from == r && !yield(in) {
				return
			}
		}
	}
}

// linked tells whether the link from x to y is to be written.
func shouldLink(x, y *record) bool {
	want := false
	for e := range x.edgesTo(y) {
		if e.kind.isInline() {
			return false
		}
		want = want || e.isActive()
	}
	if !want {
		for e := range y.edgesTo(x) {
			want = want || e.isActive()
		}
	}
	return want && len(y.table.typ) <= MaximumTypeLength
}

func (r *record) addEdge(to *record, kind edgeKind) *edge {
	e := &edge{from: r, to: to, kind: kind, nextOut: r.outEdges, nextIn: to.inEdges}
	if to.inEdges != nil {
		to.inEdges.prevIn = e
	}
	r.outEdges, to.inEdges = e, e
	return e
}

func (r *record) removeEdge(e *edge) {
	if r.outEdges == e {
		r.outEdges = e.nextOut
	} else {
		for o := r.outEdges; o != nil; o = o.nextOut {
			if o.nextOut == e {
				o.nextOut = e.nextOut
				break
			}
		}
	}
	if e.prevIn != nil {
		e.prevIn.nextIn = e.nextIn
	} else {
		e.to.inEdges = e.nextIn
	}
	if e.nextIn != nil {
		e.nextIn.prevIn = e.prevIn
	}
	e.nextOut, e.nextIn, e.prevIn = nil, nil, nil
}

// table holds the records of one type.
type table struct {
	typ        Type
	isCore     bool // loaded by stock Clouddriver's core agent, other kinds by that for custom resources
	family     *tableFamily
	records    map[string]*record // by path
	rows       digest
	cursor     *rowCursor
	generation uint32
	listing    bool
	watched    bool
}

// digest sums up a group.
type digest struct{ count, xor uint64 }

func (d *digest) add(hash uint64)    { d.count++; d.xor ^= hash }
func (d *digest) remove(hash uint64) { d.count--; d.xor ^= hash }

// pair is a possible link.
type recordPair struct{ from, to *record }

// linkGroup holds what is known of the links from one type to another.
type linkGroup struct {
	links  digest
	cursor *linkCursor
}
