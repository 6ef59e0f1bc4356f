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

// This file models the shells: agent and bridge processes, and the connections between them.

// world is everything there is.
type world struct {
	now            time.Time
	random         *rand.Rand
	db             *fakeDatabase
	clusters       map[string]*fakeCluster
	agents         []*agentNode
	bridges        []*bridgeNode
	lastInstanceID int
	lastSessionID  int
	// directory tells bridges which agent has an account.
	useDirectory bool
	// fetched counts objects that agents were to read a second time.
	fetched int
	// effects counts, for each operation id, how often a change took effect.
	effects map[string]int
	// seen is called for each thing that a check may want to look at.
	hooks eventHooks
}

// watcher sees what happens, for invariants. All of it is optional.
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
	// never is a type that cannot be listed; logical types are not complete then.
	unlistableType string
	// patient: no list begins before the agent was told what to cache; policies are the accounts of which it was.
	waitForPolicy bool
	hasPolicy     map[string]bool
	// hasty: it takes its records for present at once.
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
	// attached counts the events that there were of an account's cluster when it was attached and did not continue.
	eventsAtAttach map[string]int
	runs           map[string]*runningOperation
	runOrder       []string
	retryAt        time.Time
	final          bool
}

// late is a type whose records may lack what was there until an event.
type pendingCatchUp struct {
	CatchUp

	records    *fakeRecords
	eventCount int
}

// run is an operation that the agent's shell executes.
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
	// requests go to the database; they may stay there, in the hand of a bridge that is stopped.
	requests []databaseRequest
	outputs  map[string]string
	results  map[string]Finished
	paused   bool
	// operations limits the bridge's operations; stalled callers take no output.
	opsConfig OperationsConfig
	stalled   map[string]bool
	// last tells how the last request ended, for scripts.
	lastResult string
}

type databaseRequest struct {
	conn   *connection
	action Action
}

// connection is one session: both ends' streams, each a queue of frames on their way.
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
	// cut streams deliver nothing any more, in one direction.
	cutUp, cutDown bool
	// tap sees each frame that is delivered.
	tap func(kind int, up bool, frame proto.Message)
	// started is the last order to start, for delivering it once more.
	lastStart *linkv1.OperationDown
	// left: the agent's end is gone; hung: the bridge's end.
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

// start makes a new process: nothing is left of an earlier one.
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

// actions does what the core asks for.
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

// flush sends what the session stream still has.
func (n *agentNode) flush() {
	for f := n.core.NextSession(); f != nil; f = n.core.NextSession() {
		if !n.session.cutUp {
			n.session.sessionUp = append(n.session.sessionUp, f)
		}
	}
}

// catchUp answers each CatchUp whose events were read.
func (n *agentNode) catchUp() (moved bool) {
	waiting := n.pendingCatchUps
	n.pendingCatchUps = nil
	for _, l := range waiting {
		watch := n.watches[l.Account]
		switch {
		case n.records[l.Account] != l.records:
			// Another account of that name, or none.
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

// fetch answers the oldest Fetch, from what the API server holds now.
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

// lose is the end of the session, seen by the agent.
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

// execute lets the agent's shell go on with an operation.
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
		if n.core.OutputRoom(id) >= len("part1 ") {
			r.chunksLeft--
			n.core.Output(id, []byte("part"+strconv.Itoa(3-r.chunksLeft)+" "))
		}
	default:
		done(&linkv1.Outcome{State: linkv1.Outcome_STATE_DONE})
	}
}
