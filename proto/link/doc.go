// Package link implements the fairlead.link.v1 protocol, by which an agent keeps a bridge in sync with the objects in a
// cluster, and a bridge runs operations on an agent.
//
// The package has three state machines. Agent represents one agent process and outlives its sessions. Bridge is the
// bridge's end of one session. Operations tracks the operations that a bridge's callers are waiting for, and also
// outlives sessions. All three are pure: they use no clock, network, goroutines or locks. Those belong to the host
// program, the code that owns a state machine and performs its I/O.
//
// A row group is the unit of comparison: the rows of one type, or the links between two types. An item is one row or
// link. A step is one numbered inventory frame: a batch of changes, a digest or a snapshot page.
//
// # Driving a state machine
//
// The host program guards each state machine with one mutex. While holding the mutex, it repeats these steps:
//
//  1. Pass in one input: a received frame, the result of an earlier action, a change in the cluster, or the time.
//  2. Call NextAction until it returns nil, and perform each action. If the action's documentation names a method
//     to respond with, call that method later, even if the action failed.
//  3. Notify the stream writers. When its stream is writable, each writer gets the next frame from NextSession,
//     NextInventory or NextOperation. Frames are not built until they can be sent.
//
// For example, on the bridge:
//
//	mu.Lock()
//	bridge.ReceivedSession(time.Now(), frame)
//	for action := bridge.NextAction(); action != nil; action = bridge.NextAction() {
//		switch a := action.(type) {
//		case link.Write:
//			go commit(a) // calls bridge.WriteDone under the mutex when it finishes
//		case link.Hangup:
//			defer hangUp(a)
//		…
//		}
//	}
//	mu.Unlock()
//
// Call Tick about once a second. It detects dead connections, handles timeouts and starts periodic comparisons.
//
// # Sessions
//
// When a stream to a bridge opens, the agent's host program calls Agent.Connected, and the bridge's host program
// creates a Bridge. The first frames are Hello and Welcome. Then:
//
//   - The bridge asks its registry which accounts the agent may serve (Declare, DeclareDone).
//   - The bridge moves the fence of each accepted account (Attach, AttachDone). The new epoch blocks earlier writers.
//   - The agent emits OpenStreams, and its host program opens the inventory and operations streams.
//   - Change sets are sent under credit-based flow control, committed (Write, WriteDone) and acknowledged.
//   - Row groups are compared by digest (ReadDigest, DigestDone). Keys are sent only for groups that differ.
//
// When the streams close for any reason, both host programs call Lost. The Agent is reused for the next session, and
// the Bridge is discarded.
//
// # Inventory
//
// The agent's host program guards each account's Records, which package cats implements, with the state machine's
// mutex. Before changing the records, the host program calls Agent.HasOutboxSpace, and stops reading the watch while
// the outbox is full. It then updates the records and passes the change set to Agent.Put. Agent.Live marks a type's
// list as complete. Until then, no resync can delete rows of that type.
//
// # Operations
//
// A caller submits a Request. The host program sends the frames that Operations.Next returns for a session, passes the
// responses to Operations.Received, and delivers the events from NextEvent to the caller. If the session breaks, the
// operation is resumed by its ID in the agent process's next session.
//
// # States
//
// Three types document their state transitions:
//
//   - attachPhase is the caching state of an account in a session, on both sides.
//   - syncStage is the progress of a row group's comparison, on the agent.
//   - openOperation tracks which process may have started an operation, on the bridge.
//
// # Invariants
//
// The scripts in testdata and the simulation check these invariants after each step:
//
//   - Acknowledged changes are committed. Unacknowledged changes are resent in order, with their latest state only.
//   - An account's steps are processed in sequence order, each after all earlier steps have committed.
//   - A frame or result whose epoch is not the account's current epoch has no effect.
//   - Rows are deleted only by an explicit change or at the end of a complete snapshot, never because of a timeout.
//   - A mutating operation starts at most once.
//   - Every queue is bounded in bytes and count, and applies backpressure to its source.
//
// For each stream and direction, the transport must deliver a prefix of the sent frames, in order and without
// duplicates. If it duplicates or loses a frame, the session ends and the next session repairs the state.
//
// PROTOCOL.md has sequence diagrams for each scenario. To try a scenario, add a script to testdata, where TestScripts
// runs it.
package link
