package link

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

var errUnknownStep = errors.New("unknown step, see testdata/README.md")

func (s *script) clusterStep(words []string) (string, error) {
	if s.clusters["prod"] == nil {
		s.clusters["prod"] = newFakeCluster("prod")
	}
	for _, name := range words[1:] {
		switch words[0] {
		case "put":
			s.clusters["prod"].put(name)
		case "delete":
			s.clusters["prod"].delete(name)
		default:
			return "", errUnknownStep
		}
	}
	return "", nil
}

func (s *script) databaseStep(words []string) (string, error) {
	t := s.db.ensureTables("prod")
	switch words[0] {
	case "rows":
		return t.rowsText(), nil
	case "writes":
		return strconv.Itoa(s.db.writes), nil
	case "fence":
		for _, n := range s.agents {
			if n.instance() == t.holder {
				return fmt.Sprintf("epoch %d %s", t.epoch, n.name), nil
			}
		}
		return fmt.Sprintf("epoch %d", t.epoch), nil
	case "differs":
		if d := s.db.diffWithOptions(s.clusters["prod"], !s.hasOption("links")); d != "" {
			return d, nil
		}
		return "nothing", nil
	case "lose":
		delete(t.ensureGroup(podGroup), "ns/"+words[1])
	case "lose-links":
		clear(t.ensureGroup(linkGroup))
		clear(t.ensureGroup(appGroup))
	case "add":
		t.ensureGroup(podGroup)["ns/"+words[1]] = 1
	case "add-kind":
		t.ensureGroup(rowGroupKey{typ: "old"})["ns/"+words[1]] = 1
	case "away", "back":
		s.db.unavailable = words[0] == "away"
	case "limit":
		n, err := strconv.Atoi(words[1])
		s.db.maxBodyBytes = n
		return "", err
	case "backup":
		s.backups["prod"] = t.clone()
	case "restore":
		s.db.accounts["prod"] = s.backups["prod"].clone()
	default:
		return "", errUnknownStep
	}
	return "", nil
}

// rowsText lists the pods in the tables with their versions.
func (t *accountTables) rowsText() string {
	var list []string
	for _, key := range t.ensureGroup(podGroup).sortedKeys() {
		list = append(list, fmt.Sprintf("%s@%d", strings.TrimPrefix(key, "ns/"), t.versions[key].version))
	}
	if len(list) == 0 {
		return "none"
	}
	return strings.Join(list, " ")
}

// netStep injects a fault into the connection of the agent named in the last word, or of the first agent by default.
func (s *script) netStep(words []string) (string, error) {
	n := s.agents[0]
	if last := words[len(words)-1]; strings.HasPrefix(last, "replica") || strings.HasPrefix(last, "agent") {
		n, words = s.agent(last), words[:len(words)-1]
	}
	c := n.session
	if c == nil {
		return "", fmt.Errorf("%s has no session", n.name)
	}
	switch strings.Join(words, " ") {
	case "cut":
		// Both sides detect the break immediately, and in-flight frames are lost.
		s.cutConnection(c)
		n.disconnect("the connection broke")
		c.closeBridgeSide()
	case "cut unnoticed":
		s.cutConnection(c)
	case "half-open up":
		c.cutUp = true
		c.sessionUp, c.inventoryUp, c.operationsUp = nil, nil, nil
	case "half-open down":
		c.cutDown = true
		c.sessionDown, c.inventoryDown, c.operationsDown = nil, nil, nil
	case "twice up":
		c.inventoryUp, c.operationsUp = duplicateFirst(c.inventoryUp), duplicateFirst(c.operationsUp)
	case "twice down":
		c.inventoryDown, c.operationsDown, c.sessionDown = duplicateFirst(c.inventoryDown),
			duplicateFirst(c.operationsDown), duplicateFirst(c.sessionDown)
	case "start again":
		c.operationsDown = append(c.operationsDown, c.lastStart)
	case "swap up":
		c.inventoryUp = swapOrDropFirst(c.inventoryUp, false)
	default:
		return "", errUnknownStep
	}
	return "", nil
}

func (s *script) cutConnection(c *connection) {
	c.cutUp, c.cutDown = true, true
	c.sessionUp, c.sessionDown, c.inventoryUp, c.inventoryDown, c.operationsUp, c.operationsDown = nil, nil, nil, nil,
		nil, nil
}

// callerStep acts as a caller of a bridge, by default the first: "caller start op1 change|read [for 30s] [wait 5s]".
func (s *script) callerStep(words []string) (string, error) {
	b := s.bridge("bridge")
	if words[0] == "at" {
		b, words = s.bridge(words[1]), words[2:]
	}
	switch words[0] {
	case "start":
		r := Request{ID: words[1], Account: "prod", Operation: &linkv1.Operation{}, Mutation: words[2] == "change",
			Deadline: b.clock().Add(time.Minute)}
		for i := 3; i+1 < len(words); i += 2 {
			d, err := time.ParseDuration(words[i+1])
			if err != nil {
				return "", err
			}
			if words[i] == "for" {
				r.Deadline = b.clock().Add(d)
			} else {
				r.AgentWaitTimeout = d
			}
		}
		if err := b.ops.Submit(b.clock(), r); err != nil {
			return "refused: " + err.Error(), nil //nolint:nilerr // the refusal is what the step shows
		}
		b.deliverEvents()
		return s.callerStatus(b, r.ID), nil
	case "cancel":
		b.ops.Cancel(b.clock(), words[1], "the caller went away")
		b.deliverEvents()
		return s.callerStatus(b, words[1]), nil
	case "sees":
		return s.callerStatus(b, words[1]), nil
	case "stalls":
		b.stalled[words[1]] = true
		return "", nil
	case "reads":
		b.stalled[words[1]] = false
		b.ops.Consumed(words[1], len(b.outputs[words[1]]))
		return "", nil
	case "effects":
		return strconv.Itoa(s.effects[words[1]]), nil
	}
	return "", errUnknownStep
}

func (s *script) callerStatus(b *bridgeNode, id string) string {
	text := strings.TrimSpace(b.outputs[id])
	if text != "" {
		text = fmt.Sprintf("%q ", text)
	}
	f, ended := b.results[id]
	if !ended {
		return text + "open"
	}
	state := strings.TrimPrefix(f.Outcome.GetState().String(), "STATE_")
	if f.Outcome.GetReason() != "" {
		state += ": " + f.Outcome.GetReason()
	}
	return text + state
}

func (s *script) agentStep(n *agentNode, words []string) (string, error) {
	switch words[0] {
	case "watch":
		for n.readNextEvent("prod") {
		}
	case "check":
		// Make the next periodic check due now.
		for _, g := range n.core.accounts["prod"].groupList {
			g.nextCheckAt = n.clock()
		}
		n.tick()
	case "relist":
		n.relist("prod")
	case "reads":
		// Read one watch event or one listed object.
		if !n.readNextEvent("prod") {
			return "nothing", nil
		}
	case "fetch":
		return s.fetchStep(n), nil
	case "connect":
		n.connect(s.bridge(slices.Concat(words[1:], []string{"bridge"})[0]))
	case "send":
		n.catchUp()
		return n.sendAll(len(words) > 1), nil
	case "receive":
		return n.receiveAll(), nil
	case "lost":
		n.disconnect("the connection broke")
	case "session":
		if n.session == nil {
			return "none", nil
		}
		return n.session.bridge.name, nil
	case "outbox":
		return n.core.accounts["prod"].outboxText(), nil
	case "fetches":
		return strconv.Itoa(s.fetched), nil
	case "room":
		if n.core.HasOutboxSpace("prod") {
			return "yes", nil
		}
		return "no", nil
	case "state":
		return stateText(n.core.accounts["prod"]), nil
	case "unsettled":
		groups, items := n.core.Unsettled()
		return fmt.Sprintf("%d groups, %d items", groups, items), nil
	case "crash":
		if n.session != nil {
			n.session.agentClosed = true
		}
		n.start()
	case "goodbye":
		n.core.Goodbye(n.clock(), "the agent stops")
		n.runActions()
	case "drops":
		for _, name := range intMapKeys(n.records["prod"].objects).sortedKeys() {
			n.put("prod", n.records["prod"].delete(name))
		}
		n.core.Dropped(n.clock(), "prod", podType)
		n.runActions()
	case "serves":
		n.accountNames = nil
		if words[1] == "prod" {
			n.accountNames = []string{"prod"}
		}
		n.declare(words[2:])
	case "runs":
		return s.runStep(n, words[1:])
	default:
		return "", errUnknownStep
	}
	return "", nil
}

func (s *script) fetchStep(n *agentNode) string {
	var list []string
	for len(n.fetches) > 0 {
		f := n.fetches[0]
		n.fetch()
		list = append(list, strings.ReplaceAll(strings.Join(f.Keys, " "), "ns/", ""))
	}
	return joinOrNothing(list)
}

// runStep advances an operation on the agent. "runs op1" runs it to completion, and "runs op1 once" runs one step.
// Without an ID, it lists the running operations.
func (s *script) runStep(n *agentNode, words []string) (string, error) {
	if len(words) == 0 {
		return joinOrNothing(n.runOrder), nil
	}
	id := words[0]
	if n.runs[id] == nil {
		return "it does not run here", nil
	}
	for range 10 {
		n.execute(id)
		if n.runs[id] == nil {
			return "ended", nil
		}
		if len(words) > 1 {
			break
		}
	}
	return "runs", nil
}

func (s *script) bridgeStep(b *bridgeNode, words []string) (string, error) {
	switch words[0] {
	case "send":
		return b.sendAll(), nil
	case "receive":
		return b.receiveAll(), nil
	case "commit":
		return b.commit(words[1:])
	case "holds":
		var list []string
		for _, r := range b.requests {
			list = append(list, requestText(r.action))
		}
		return joinOrNothing(list), nil
	case "pause", "resume":
		b.paused = words[0] == "pause"
	case "crash":
		b.start()
	case "lost":
		for _, c := range slices.Clone(b.sessions) {
			c.closeBridgeSide()
		}
	case "drain":
		for _, c := range slices.Clone(b.sessions) {
			c.core.Drain(b.clock(), words[1:], "the bridge stops")
			c.runActions()
		}
	case "sessions":
		return strconv.Itoa(len(b.sessions)), nil
	case "recheck":
		for _, c := range slices.Clone(b.sessions) {
			c.core.Recheck(b.clock(), "prod", "")
			c.runActions()
		}
	case "attach":
		for _, c := range slices.Clone(b.sessions) {
			c.core.AttachAgain(b.clock(), "prod")
			c.runActions()
		}
	default:
		return "", errUnknownStep
	}
	return "", nil
}

// commit executes the bridge's pending database requests: all of them, or the oldest N.
func (b *bridgeNode) commit(words []string) (string, error) {
	n := 1 << 20
	if len(words) > 0 {
		var err error
		if n, err = strconv.Atoi(words[0]); err != nil {
			return "", err
		}
	}
	var list []string
	for ; n > 0 && len(b.requests) > 0; n-- {
		text := requestText(b.requests[0].action)
		b.executeRequest(0)
		list = append(list, text+b.lastResult)
	}
	return joinOrNothing(list), nil
}
