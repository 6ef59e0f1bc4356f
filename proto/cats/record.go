package cats

import "strings"

// record is an inventory's state for one row. It represents an object that was passed to Inventory.Put, an application
// or cluster with members, or a missing object that other records reference.
type record struct {
	table      *table
	path       string // Key.rawPath; the scope ends at slashIndex
	slashIndex int32
	// memberCount is the number of rows that belong to an application or cluster. The application or cluster is deleted
	// when the count reaches zero.
	memberCount int32
	hash        uint64 // first 64 bits of the body's SHA-256
	// outEdges and inEdges are linked lists of the references from and to this record.
	outEdges, inEdges *edge
	optionalFields    *optionalRecordFields
	listGeneration    uint32 // the table's listGeneration at the last Put
	exists            bool   // the object exists, or the application or cluster has members
	hasRow            bool   // the record has a row in the database
	inFoldIndex       bool   // the record is in caseFoldedTables.byFoldedPath
	idTooLong         bool   // the ID exceeds the dialect's limit
}

// optionalRecordFields holds the fields that few records need.
type optionalRecordFields struct {
	// selectorHashes and labelHashes hold the hashes of a Service's selector or a ReplicaSet's labels while the record
	// is indexed.
	selectorHashes, labelHashes []uint64
	indexLabelHash              uint64 // the selector label under which the Service is indexed
	// body is the body of a row that an ID collision keeps from being written.
	body []byte
}

func (r *record) key() Key {
	return Key{Type: r.table.typ, Scope: unescapeScope(r.path[:r.slashIndex]), Name: r.path[r.slashIndex+1:]}
}

// entryKey returns the record's Key.Path.
func (r *record) entryKey() string { return strings.ReplaceAll(r.path, ";", ":") }

// edge is a reference from one record to another.
type edge struct {
	from, to       *record
	nextOut        *edge
	prevIn, nextIn *edge
	kind           edgeKind
}

type edgeKind uint8

const (
	// These edges are stored in the body of the row that they start from. Only the reverse direction is stored as a
	// link.
	edgeOwner          edgeKind = iota + 1
	edgeInvolvedObject          // from an Event to its involved object
	edgeApp                     // from a member to its application
	edgeCluster                 // from a member to its cluster
	edgeClusterApp              // from a cluster to its application
	// These edges are stored as links in both directions.
	edgeService  // from an Ingress or StatefulSet to a Service
	edgeSelector // from a ReplicaSet to a Service that selects its pods
)

func (k edgeKind) isStoredInBody() bool { return k < edgeService }
func (k edgeKind) isMembership() bool   { return k == edgeApp || k == edgeCluster }

// canProduceLinks reports whether the edge's links may be written. Both records must have rows. Their kinds must also
// both be built-in or both be custom, because Clouddriver's built-in provider does not link kinds of different caching
// agents. Edges to applications and clusters are exempt from the second rule.
func (e *edge) canProduceLinks() bool {
	if !e.from.hasRow || !e.to.hasRow {
		return false
	}
	return e.from.table.cachedByCoreAgent == e.to.table.cachedByCoreAgent || e.isMembership()
}

func (e *edge) isMembership() bool { return e.kind.isMembership() }

// edgesTo iterates over the edges from r to another record, and may yield an edge twice. Each such edge is in both r's
// outgoing list and the target's incoming list. Either list can be long, so edgesTo advances through both at once and
// stops at the end of the shorter list.
func (r *record) edgesTo(to *record) func(func(*edge) bool) {
	return func(yield func(*edge) bool) {
		for out, in := r.outEdges, to.inEdges; out != nil && in != nil; out, in = out.nextOut, in.nextIn {
			if out.to == to && !yield(out) || in.from == r && !yield(in) {
				return
			}
		}
	}
}

// shouldLink reports whether the link from x to y should be written.
func shouldLink(x, y *record) bool {
	want := false
	for e := range x.edgesTo(y) {
		if e.kind.isStoredInBody() {
			return false
		}
		want = want || e.canProduceLinks()
	}
	if !want {
		for e := range y.edgesTo(x) {
			want = want || e.canProduceLinks()
		}
	}
	return want && y.table.dialect.CanLinkTo(y.table.typ)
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
	typ               Type
	dialect           Dialect
	cachedByCoreAgent bool // cached by Clouddriver's core agent rather than its custom resource agent
	foldedTables      *caseFoldedTables
	records           map[string]*record // by path
	rowDigest         digest
	pageCursor        *rowCursor
	listGeneration    uint32
	listInProgress    bool
	isWatched         bool
	mayHaveLongIDs    bool // lets Problems skip the records of most tables
}

// digest is a row group's item count and the XOR of its hashes.
type digest struct{ count, xor uint64 }

func (d *digest) add(hash uint64)    { d.count++; d.xor ^= hash }
func (d *digest) remove(hash uint64) { d.count--; d.xor ^= hash }

// recordPair holds the two ends of a potential link.
type recordPair struct{ from, to *record }

// linkGroup tracks the links from one type to another.
type linkGroup struct {
	linkDigest digest
	pageCursor *linkCursor
}
