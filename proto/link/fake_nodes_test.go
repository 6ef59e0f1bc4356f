package link

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file models the shells of agent and bridge processes, and the connections between them.

// world holds all simulated clusters, agents and bridges, and the database.
type world struct {
	now            time.Time
	random         *rand.Rand
	db             *fakeDatabase
	clusters       map[string]*fakeCluster
	agents         []*agentNode
	bridges        []*bridgeNode
	lastInstanceID int
	lastSessionID  int
	// useDirectory lets bridges see whether a live agent holds an account.
	useDirectory bool
	// fetched counts the objects that agents were asked to fetch.
	fetched int
	// effects counts how often each mutation was applied, by operation ID.
	effects map[string]int
	// hooks lets tests observe events.
	hooks eventHooks
}

// eventHooks holds optional callbacks for checking invariants.
type eventHooks struct {
	onWrite    func(Write, WriteResult)
	onSweep    func(Sweep, SweepResult)
	onSend     func(*agentNode, *linkv1.InventoryUp)
	onAck      func(*agentNode, *linkv1.Ack)
	onFinished func(*bridgeNode, Finished)
	onNote     func(node string, n Note)
}

func newWorld(seed uint64) *world {
	return &world{now: startTime, random: newSeededRand(seed), db: newFakeDatabase(),
		clusters: map[string]*fakeCluster{}, effects: map[string]int{}}
}

// agentNode is an agent process and its shell.
type agentNode struct {
	w        *world
	name     string
	podsOnly bool
	// unlistableType is a type that cannot be listed, which keeps the logical types incomplete.
	unlistableType string
	// waitForPolicy delays an account's list until its cache policy arrives. hasPolicy holds the accounts whose policy
	// has arrived.
	waitForPolicy bool
	hasPolicy     map[string]bool
	// skipCatchUp injects a bug by completing each CatchUp immediately.
	skipCatchUp  bool
	clockSkew    time.Duration
	accountNames []string
	configure    func(*AgentConfig)

	core            *Agent
	records         map[string]*fakeRecords
	watches         map[string]*fakeWatch
	session         *connection
	fetches         []Fetch
	pendingCatchUps []pendingCatchUp
	// eventsAtAttach holds each account's cluster event count at its last attach that did not continue.
	eventsAtAttach map[string]int
	runs           map[string]*runningOperation
	runOrder       []string
	retryAt        time.Time
	final          bool
}

// pendingCatchUp is a CatchUp that completes once the watch has read eventCount events.
type pendingCatchUp struct {
	CatchUp

	records    *fakeRecords
	eventCount int
}

// runningOperation is an operation that the agent's shell is executing.
type runningOperation struct {
	start        StartOperation
	cancelReason string
	applied      bool
	chunksLeft   int
}

// bridgeNode is a bridge process and its shell.
type bridgeNode struct {
	w         *world
	name      string
	clockSkew time.Duration
	configure func(*BridgeConfig)
	ops       *Operations
	sessions  []*connection
	// requests holds the pending database requests. They stay queued while the bridge is paused.
	requests []databaseRequest
	outputs  map[string]string
	results  map[string]Finished
	paused   bool
	// opsConfig limits the bridge's operations. stalled holds the operations whose callers consume no output.
	opsConfig OperationsConfig
	stalled   map[string]bool
	// lastResult describes the result of the last request, for scripts.
	lastResult string
	lastTickAt time.Time
}

type databaseRequest struct {
	conn   *connection
	action Action
}

// connection is one session. Each stream has a queue of in-flight frames in each direction.
type connection struct {
	id     string
	agent  *agentNode
	bridge *bridgeNode
	core   *Bridge

	sessionUp      []*linkv1.SessionUp
	sessionDown    []*linkv1.SessionDown
	inventoryUp    []*linkv1.InventoryUp
	inventoryDown  []*linkv1.InventoryDown
	operationsUp   []*linkv1.OperationUp
	operationsDown []*linkv1.OperationDown
	streamsOpen    bool
	// cutUp and cutDown drop all frames in one direction.
	cutUp, cutDown bool
	// tap is called for each delivered frame.
	tap func(kind int, up bool, frame proto.Message)
	// lastStart is the last Start frame, so that scripts can deliver it again.
	lastStart *linkv1.OperationDown
	// agentClosed and bridgeClosed record which sides have closed the connection.
	agentClosed, bridgeClosed bool
	instance                  string
}

func (w *world) addAgent(name string, accounts []string, configure func(*AgentConfig)) *agentNode {
	n := &agentNode{w: w, name: name, accountNames: accounts, configure: configure}
	for _, a := range accounts {
		if w.clusters[a] == nil {
			w.clusters[a] = newFakeCluster(a)
		}
	}
	w.agents = append(w.agents, n)
	n.start()
	return n
}

func (n *agentNode) instance() string { return n.core.cfg.Agent.GetInstance() }

func (n *agentNode) types() []string {
	if n.podsOnly {
		return []string{podType}
	}
	return []string{podType, svcType, appType}
}

func (n *agentNode) clock() time.Time { return n.w.now.Add(n.clockSkew) }

// start starts a new agent process, with no state from an earlier process.
func (n *agentNode) start() {
	n.w.lastInstanceID++
	cfg := AgentConfig{
		Agent:  &linkv1.Agent{Instance: "i" + strconv.Itoa(n.w.lastInstanceID), Name: n.name},
		Format: 1,
		Rand:   newSeededRand(uint64(n.w.lastInstanceID)),

		CatchesUp: true,
	}
	if n.configure != nil {
		n.configure(&cfg)
	}
	core, err := NewAgent(cfg)
	if err != nil {
		panic(err)
	}
	n.core = core
	n.records, n.watches, n.hasPolicy = map[string]*fakeRecords{}, map[string]*fakeWatch{}, map[string]bool{}
	n.fetches, n.pendingCatchUps, n.runs, n.runOrder, n.final = nil, nil, map[string]*runningOperation{}, nil, false
	n.session, n.eventsAtAttach = nil, map[string]int{}
	core.Tick(n.clock())
	n.declare(nil)
}

func (n *agentNode) declare(removed []string) {
	for a := range n.records {
		if !slices.Contains(n.accountNames, a) {
			delete(n.records, a)
			delete(n.watches, a)
		}
	}
	var served []Served
	for _, a := range n.accountNames {
		if n.records[a] == nil {
			n.records[a], n.watches[a] = newFakeRecords(a), &fakeWatch{}
			n.records[a].podsOnly = n.podsOnly
		}
		served = append(served, Served{Account: &linkv1.Account{Name: a}, Records: n.records[a]})
	}
	n.core.SetAccounts(n.clock(), served, removed)
	for _, a := range n.accountNames {
		n.core.Watches(a, n.types())
		n.core.SetFacts(&linkv1.Facts{Account: a, ServerVersion: "v1"})
	}
	n.runActions()
}

func (n *agentNode) put(account string, changes []*linkv1.Change) {
	if len(changes) > 0 {
		n.core.Put(account, changes)
	}
}

// runActions performs the agent's pending actions.
func (n *agentNode) runActions() {
	for action := n.core.NextAction(); action != nil; action = n.core.NextAction() {
		switch a := action.(type) {
		case OpenStreams:
			if n.session != nil {
				n.session.open()
			}
		case Disconnect:
			n.final = a.Final
			n.retryAt = n.w.now.Add(a.RetryAfter)
			if n.session != nil {
				n.flush()
				n.disconnect("asked to")
			}
		case CacheBy:
			n.hasPolicy[a.Account] = true
		case Fetch:
			n.fetches = append(n.fetches, a)
			n.w.fetched += len(a.Keys)
		case CatchUp:
			n.pendingCatchUps = append(n.pendingCatchUps, pendingCatchUp{a, n.records[a.Account],
				len(n.w.clusters[a.Account].events)})
		case StartOperation:
			n.runs[a.ID] = &runningOperation{start: a, chunksLeft: 3}
			n.runOrder = append(n.runOrder, a.ID)
		case CancelOperation:
			if r := n.runs[a.ID]; r != nil {
				r.cancelReason = a.Reason
			}
		case Note:
			if a.What == NoteAttached {
				n.eventsAtAttach[a.Account] = len(n.w.clusters[a.Account].events)
			}
			if n.w.hooks.onNote != nil {
				n.w.hooks.onNote(n.name, a)
			}
		}
	}
}

// flush sends the remaining frames of the session stream.
func (n *agentNode) flush() {
	for f := n.core.NextSession(); f != nil; f = n.core.NextSession() {
		if !n.session.cutUp {
			n.session.sessionUp = append(n.session.sessionUp, f)
		}
	}
}

// catchUp completes each CatchUp whose events have been read.
func (n *agentNode) catchUp() (moved bool) {
	waiting := n.pendingCatchUps
	n.pendingCatchUps = nil
	for _, l := range waiting {
		watch := n.watches[l.Account]
		switch {
		case n.records[l.Account] != l.records:
			// The account was replaced or removed.
		case n.skipCatchUp, watch.listed && !watch.listing && watch.nextEvent >= l.eventCount:
			moved = true
			n.core.CaughtUp(n.clock(), l.Account, l.Type, l.Since)
			n.runActions()
		default:
			n.pendingCatchUps = append(n.pendingCatchUps, l)
		}
	}
	return moved
}

// fetch completes the oldest Fetch from the cluster's current state.
func (n *agentNode) fetch() bool {
	if len(n.fetches) == 0 {
		return false
	}
	f := n.fetches[0]
	n.fetches = n.fetches[1:]
	inv, c := n.records[f.Account], n.w.clusters[f.Account]
	if inv == nil {
		return true
	}
	for _, key := range f.Keys {
		name := strings.TrimPrefix(key, "ns/")
		version, exists := c.objects[name]
		old, known := inv.objects[name]
		switch {
		case !exists:
			n.applyEvent(f.Account, clusterEvent{name: name, version: c.lastVersions[name], deleted: true})
		case known && old == version:
			n.put(f.Account, inv.render(name, version))
		default:
			n.applyEvent(f.Account, clusterEvent{name: name, version: version})
		}
	}
	n.core.FetchDone(n.clock(), f.Account, f.Type)
	n.runActions()
	return true
}

// connect dials a bridge.
func (n *agentNode) connect(b *bridgeNode) *connection {
	n.w.lastSessionID++
	c := &connection{id: "s" + strconv.Itoa(n.w.lastSessionID), agent: n, bridge: b,
		instance: n.core.cfg.Agent.GetInstance()}
	cfg := BridgeConfig{
		Bridge: b.name, Session: c.id, Secret: "secret-" + c.id, Format: 1,
		Rand: newSeededRand(uint64(n.w.lastSessionID)), LinkID: modelLinkID,
	}
	if b.configure != nil {
		b.configure(&cfg)
	}
	core, err := NewBridge(b.clock(), cfg)
	if err != nil {
		panic(err)
	}
	c.core = core
	b.sessions = append(b.sessions, c)
	n.session = c
	n.core.Connected(n.clock())
	return c
}

// disconnect ends the session on the agent's side.
func (n *agentNode) disconnect(reason string) {
	if n.session == nil {
		return
	}
	n.session.agentClosed = true
	n.session = nil
	n.core.Lost(n.clock(), reason)
	n.runActions()
}

func (n *agentNode) tick() {
	n.core.Tick(n.clock())
	n.runActions()
}

// execute advances a running operation by one step.
func (n *agentNode) execute(id string) {
	r := n.runs[id]
	if r == nil {
		return
	}
	done := func(o *linkv1.Outcome) {
		delete(n.runs, id)
		for i := range n.runOrder {
			if n.runOrder[i] == id {
				n.runOrder = append(n.runOrder[:i:i], n.runOrder[i+1:]...)
				break
			}
		}
		n.core.Finish(n.clock(), id, o)
		n.runActions()
	}
	switch {
	case r.cancelReason != "":
		done(&linkv1.Outcome{State: linkv1.Outcome_STATE_CANCELLED, Reason: r.cancelReason})
	case r.start.Mutation && !r.applied:
		r.applied = true
		n.w.effects[id]++
	case r.chunksLeft > 0:
		if n.core.OutputCapacity(id) >= len("part1 ") {
			r.chunksLeft--
			n.core.Output(id, []byte("part"+strconv.Itoa(3-r.chunksLeft)+" "))
		}
	default:
		done(&linkv1.Outcome{State: linkv1.Outcome_STATE_DONE})
	}
}
