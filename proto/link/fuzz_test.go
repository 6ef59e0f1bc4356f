package link

import (
	"encoding/binary"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// The fuzz targets feed arbitrary frames to one side. The input is a list of records, each with a one-byte kind, a
// two-byte length and a frame. Frames that do not parse are skipped, because a real transport would close the session
// instead of delivering them.

const (
	sessionStream = iota
	inventoryStream
	operationStream
	// timeRecord advances the clock. Its length is a number of seconds, and no frame follows.
	timeRecord
	numRecordKinds
)

// maxFuzzInputBytes keeps each execution short.
const maxFuzzInputBytes = 64 << 10

func decodeFuzzRecords(data []byte, feed func(kind int, frame []byte, length int)) {
	for data = data[:min(len(data), maxFuzzInputBytes)]; len(data) >= 3; {
		kind, length := int(data[0])%numRecordKinds, int(binary.BigEndian.Uint16(data[1:]))
		data = data[3:]
		frame := data[:min(length, len(data))]
		if kind != timeRecord {
			data = data[len(frame):]
		}
		feed(kind, frame, length)
	}
}

func encodeFuzzRecord(kind int, frame proto.Message) []byte {
	data, err := proto.Marshal(frame)
	if err != nil {
		panic(err)
	}
	return append(binary.BigEndian.AppendUint16([]byte{byte(kind)}, uint16(len(data))), data...)
}

// FuzzBridge checks that no input from an agent makes a Bridge panic or exceed its limits.
func FuzzBridge(f *testing.F) {
	for _, up := range recordSessions() {
		f.Add(up.up)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		w := newWorld(1)
		w.clusters["prod"] = newFakeCluster("prod")
		b := w.addBridge("bridge", func(c *BridgeConfig) {
			c.Window, c.Backlog, c.Accounts = 20_000, 16, 16
		}, OperationsConfig{Window: 64})
		core, err := NewBridge(w.now, BridgeConfig{Session: "s", Secret: "x", Format: 1, Rand: newSeededRand(1),
			LinkID: modelLinkID,
			Window: 20_000, Backlog: 16, Accounts: 16})
		if err != nil {
			t.Fatal(err)
		}
		c := &connection{id: "s", bridge: b, core: core, instance: "i", streamsOpen: true}
		b.sessions = append(b.sessions, c)
		b.ops.Open(w.now, "s", "i")
		for _, id := range []string{"m1", "r2"} {
			_ = b.ops.Submit(w.now, Request{ID: id, Account: "prod", Mutation: id == "m1",
				Operation: &linkv1.Operation{}, Deadline: w.now.Add(time.Minute), AgentWaitTimeout: time.Hour})
		}
		decodeFuzzRecords(data, func(kind int, frame []byte, length int) {
			feedBridge(c, kind, frame, length)
			checkBridgeInvariants(t, c)
		})
	})
}

func feedBridge(c *connection, kind int, data []byte, length int) {
	b := c.bridge
	switch kind {
	case sessionStream:
		frame := &linkv1.SessionUp{}
		if proto.Unmarshal(data, frame) == nil {
			c.core.ReceivedSession(b.clock(), frame)
		}
	case inventoryStream:
		frame := &linkv1.InventoryUp{}
		if proto.Unmarshal(data, frame) == nil {
			c.core.ReceivedInventory(b.clock(), frame)
		}
	case operationStream:
		frame := &linkv1.OperationUp{}
		if proto.Unmarshal(data, frame) == nil {
			if err := b.ops.Received(b.clock(), c.id, frame); err != nil {
				c.core.Close(b.clock(), linkv1.Close_CODE_PROTOCOL, err.Error(), 0)
			}
			b.deliverEvents()
		}
	case timeRecord:
		b.w.now = b.w.now.Add(time.Duration(length%3600) * time.Second)
		b.tick()
	}
	c.runActions()
	// The database lags behind, and the agent reads one frame from each stream.
	if len(b.requests) > 2 || kind == timeRecord {
		for len(b.requests) > 0 {
			b.executeRequest(0)
		}
	}
	c.core.NextSession()
	c.core.NextInventory()
	c.runActions()
	b.ops.Next(b.clock(), c.id)
	b.deliverEvents()
}

func checkBridgeInvariants(t *testing.T, c *connection) {
	core := c.core
	if core.creditUsed < 0 || core.creditToReturn < 0 || core.creditToReturn > core.creditUsed && !core.ended {
		t.Fatalf("%d bytes held, %d owed", core.creditUsed, core.creditToReturn)
	}
	if core.creditUsed > core.cfg.Window+maxFuzzInputBytes {
		t.Fatalf("%d bytes held, the window is %d", core.creditUsed, core.cfg.Window)
	}
	if core.activeResyncs < 0 || core.activeResyncs > core.cfg.Resyncs || len(core.accounts) > core.cfg.Accounts {
		t.Fatalf("%d resyncs, %d accounts", core.activeResyncs, len(core.accounts))
	}
	for _, acc := range core.accountList {
		if len(acc.pendingWrites) > core.cfg.Pipeline || len(acc.comparisons) > maxRowGroupsPerAccount {
			t.Fatalf("%d writes, %d groups", len(acc.pendingWrites), len(acc.comparisons))
		}
	}
	if n := core.inventoryFrames.len(); n > core.cfg.Backlog+2*len(core.pendingWriteBytes)+maxRowGroupsPerAccount {
		t.Fatalf("%d frames wait for the agent", n)
	}
}

// FuzzAgent checks that no input from a bridge makes an Agent panic or exceed its limits.
func FuzzAgent(f *testing.F) {
	for _, down := range recordSessions() {
		f.Add(down.down)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		w := newWorld(1)
		n := w.addAgent("agent", []string{"prod"}, func(c *AgentConfig) {
			c.OutboxBytes, c.PageEntries = 10_000, 2
			c.Ledger = LedgerConfig{Running: 2, Waiting: 2, Bytes: 4096, Results: 2, Marks: 8}
		})
		for _, name := range []string{"a1", "b2", "c3"} {
			w.clusters["prod"].put(name)
		}
		for n.readNextEvent("prod") {
		}
		c := &connection{id: "s", agent: n, instance: n.instance()}
		n.session = c
		n.core.Connected(w.now)
		decodeFuzzRecords(data, func(kind int, frame []byte, length int) {
			feedAgent(n, kind, frame, length)
			checkAgentInvariants(t, n)
		})
	})
}

func feedAgent(n *agentNode, kind int, data []byte, length int) {
	switch kind {
	case sessionStream:
		frame := &linkv1.SessionDown{}
		if proto.Unmarshal(data, frame) == nil {
			n.core.ReceivedSession(n.clock(), frame)
		}
	case inventoryStream:
		frame := &linkv1.InventoryDown{}
		if proto.Unmarshal(data, frame) == nil {
			n.core.ReceivedInventory(n.clock(), frame)
		}
	case operationStream:
		frame := &linkv1.OperationDown{}
		if proto.Unmarshal(data, frame) == nil {
			n.core.ReceivedOperation(n.clock(), frame)
		}
	case timeRecord:
		n.w.now = n.w.now.Add(time.Duration(length%3600) * time.Second)
		n.core.Tick(n.clock())
		n.w.clusters["prod"].put("a1")
		for range 4 {
			n.readNextEvent("prod")
		}
	}
	n.runActions()
	n.catchUp()
	n.fetch()
	n.core.NextSession()
	n.core.NextInventory()
	n.core.NextOperation()
	n.runActions()
	if len(n.runOrder) > 0 {
		n.execute(n.runOrder[0])
	}
}

func checkAgentInvariants(t *testing.T, n *agentNode) {
	acc, l := n.core.accounts["prod"], &n.core.operations
	if acc.outbox.totalBytes != n.core.outboxBytes || acc.outbox.totalBytes < 0 ||
		acc.outbox.totalBytes > n.core.cfg.OutboxBytes+
			maxFuzzInputBytes {
		t.Fatalf("the outbox has %d bytes, the agent counts %d", acc.outbox.totalBytes, n.core.outboxBytes)
	}
	if acc.requestedItemCount < 0 || acc.requestedItemCount > maxRequestedItems ||
		len(acc.groupList) > maxRowGroupsPerAccount {
		t.Fatalf("%d items wanted, %d groups", acc.requestedItemCount, len(acc.groupList))
	}
	if err := checkLedgerBounds(l, len(n.core.accounts)); err != nil {
		t.Fatal(err)
	}
	if len(l.tombstones) > 4*l.cfg.Marks {
		t.Fatalf("%d tombstones", len(l.tombstones))
	}
	for id, count := range n.w.effects {
		if count > 1 {
			t.Fatalf("operation %s took effect %d times", id, count)
		}
	}
}

// recording holds the frames of one session in both directions.
type recording struct{ up, down []byte }

// recordSessions runs sample sessions and records their frames as fuzz seeds.
func recordSessions() (list []recording) {
	for seed := range uint64(3) {
		w := newWorld(seed + 1)
		b := w.addBridge("bridge", nil, OperationsConfig{Window: 64})
		n := w.addAgent("agent", []string{"prod"}, func(c *AgentConfig) { c.PageEntries = 2 })
		for _, name := range []string{"a1", "b2", "c3", "c4"}[:seed+2] {
			w.clusters["prod"].put(name)
		}
		c := n.connect(b)
		var r recording
		c.tap = func(kind int, up bool, frame proto.Message) {
			if up {
				r.up = append(r.up, encodeFuzzRecord(kind, frame)...)
			} else {
				r.down = append(r.down, encodeFuzzRecord(kind, frame)...)
			}
		}
		w.runUntilIdle()
		_ = b.ops.Submit(w.now, Request{ID: "m1", Account: "prod", Mutation: true, Operation: &linkv1.Operation{},
			Deadline: w.now.Add(time.Minute)})
		_ = b.ops.Submit(w.now, Request{ID: "r2", Account: "prod", Operation: &linkv1.Operation{},
			Deadline: w.now.Add(time.Minute)})
		w.clusters["prod"].delete("a1")
		w.runUntilIdle()
		w.advanceTime(20 * time.Second)
		clear(w.db.ensureTables("prod").groups[linkGroup])
		w.advanceTime(10 * time.Minute)
		c.core.Drain(w.now, []string{"other:9091"}, "a test")
		w.runUntilIdle()
		list = append(list, r)
	}
	return list
}
