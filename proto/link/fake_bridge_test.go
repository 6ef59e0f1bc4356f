package link

import (
	"strings"
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func (w *world) addBridge(name string, configure func(*BridgeConfig), limits OperationsConfig) *bridgeNode {
	b := &bridgeNode{w: w, name: name, configure: configure, opsConfig: limits}
	w.bridges = append(w.bridges, b)
	b.start()
	return b
}

func (b *bridgeNode) clock() time.Time { return b.w.now.Add(b.clockSkew) }

func (b *bridgeNode) start() {
	b.ops, _ = NewOperations(b.opsConfig)
	b.stalled = map[string]bool{}
	b.outputs, b.results = map[string]string{}, map[string]Finished{}
	b.requests = nil
	for _, c := range b.sessions {
		c.bridgeClosed = true
	}
	b.sessions = nil
}

func (c *connection) open() {
	c.streamsOpen = true
}

// runActions performs the session's pending actions. Database actions are queued in the bridge's requests.
func (c *connection) runActions() {
	b := c.bridge
	for action := c.core.NextAction(); action != nil; action = c.core.NextAction() {
		switch a := action.(type) {
		case Declare:
			var verdicts []*linkv1.AccountVerdict
			for _, acc := range a.Accounts {
				verdicts = append(verdicts, &linkv1.AccountVerdict{Account: acc.GetName(),
					Accepted: !strings.HasPrefix(acc.GetName(), "bad"), Reason: "its name"})
			}
			for _, name := range a.Removed {
				verdicts = append(verdicts, &linkv1.AccountVerdict{Account: name, Removed: true, Reason: "removed"})
			}
			// An agent's new session replaces its old session.
			for _, other := range b.sessions {
				if other != c && other.instance == c.instance && !other.bridgeClosed {
					other.core.Close(b.clock(), linkv1.Close_CODE_REPLACED, "the agent has a newer session", 0)
					other.runActions()
				}
			}
			c.core.DeclareDone(b.clock(), verdicts, nil)
		case Hangup:
			c.flush()
			c.closeBridgeSide()
		case Note:
			c.routeNote(a)
			if b.w.hooks.onNote != nil {
				b.w.hooks.onNote(b.name, a)
			}
		case StoreFacts:
		default:
			b.requests = append(b.requests, databaseRequest{conn: c, action: action})
		}
	}
}

func (c *connection) routeNote(n Note) {
	ops, now := c.bridge.ops, c.bridge.clock()
	if c.bridgeClosed {
		return
	}
	switch n.What {
	case NoteAccepted:
		ops.Serve(now, c.id, n.Account, false)
	case NoteAttached, NoteContinued:
		ops.Serve(now, c.id, n.Account, true)
	case NoteDetached, NoteStandby:
		ops.Serve(now, c.id, n.Account, false)
	case NoteWithdrawn, NoteRefused:
		ops.Withdraw(now, c.id, n.Account)
	case NoteDraining:
		ops.Drain(now, c.id)
	}
}

func (c *connection) flush() {
	for f := c.core.NextSession(); f != nil; f = c.core.NextSession() {
		if !c.cutDown {
			c.sessionDown = append(c.sessionDown, f)
		}
	}
}

// closeBridgeSide ends the session on the bridge's side.
func (c *connection) closeBridgeSide() {
	if c.bridgeClosed {
		return
	}
	c.bridgeClosed = true
	b := c.bridge
	remaining := b.sessions[:0]
	for _, s := range b.sessions {
		if s != c {
			remaining = append(remaining, s)
		}
	}
	b.sessions = remaining
	b.ops.Lost(b.clock(), c.id)
	c.core.Lost(b.clock(), "hung up")
	b.deliverEvents()
}

// executeRequest runs the bridge's i-th pending request against the database.
func (b *bridgeNode) executeRequest(i int) {
	r := b.requests[i]
	b.requests = append(b.requests[:i:i], b.requests[i+1:]...)
	c, now, db := r.conn, b.clock(), b.w.db
	b.lastResult = ""
	switch a := r.action.(type) {
	case Attach:
		result := db.attach(a, b.w.useDirectory && b.w.isHolderAlive(a.Account))
		if b.lastResult = resultSuffix(false, result.Err); result.StandBy != "" {
			b.lastResult = ": held"
		}
		c.core.AttachDone(now, result)
	case Write:
		result := db.write(a)
		b.lastResult = resultSuffix(result.Fenced, result.Err)
		if b.w.hooks.onWrite != nil {
			b.w.hooks.onWrite(a, result)
		}
		c.core.WriteDone(now, result)
	case ReadDigest:
		result := db.readDigest(a)
		b.lastResult = resultSuffix(false, result.Err)
		c.core.DigestDone(now, result)
	case ReadEntries:
		c.core.EntriesDone(now, db.readEntries(a))
	case ReadGroups:
		c.core.GroupsDone(now, db.readGroups(a))
	case Sweep:
		result := db.sweep(a)
		b.lastResult = resultSuffix(result.Fenced, result.Err)
		if b.w.hooks.onSweep != nil {
			b.w.hooks.onSweep(a, result)
		}
		c.core.SweepDone(now, result)
	}
	c.runActions()
}

// isHolderAlive reports whether the fence's holder has an attached session, as the session directory would.
func (w *world) isHolderAlive(account string) bool {
	t := w.db.ensureTables(account)
	for _, b := range w.bridges {
		for _, c := range b.sessions {
			if acc := c.core.accounts[account]; c.instance == t.holder && acc != nil && acc.epoch == t.epoch {
				return true
			}
		}
	}
	return false
}

func resultSuffix(fenced bool, err error) string {
	switch {
	case fenced:
		return ": fenced"
	case err != nil:
		return ": failed"
	}
	return ""
}

// deliverEvents passes pending events to the callers.
func (b *bridgeNode) deliverEvents() {
	for e := b.ops.NextEvent(); e != nil; e = b.ops.NextEvent() {
		switch e := e.(type) {
		case Output:
			b.outputs[e.ID] += string(e.Data)
			if !b.stalled[e.ID] {
				b.ops.Consumed(e.ID, len(e.Data))
			}
		case Finished:
			b.results[e.ID] = e
			if b.w.hooks.onFinished != nil {
				b.w.hooks.onFinished(b, e)
			}
		}
	}
}

func (b *bridgeNode) tick() {
	for _, c := range append([]*connection(nil), b.sessions...) {
		if !b.clock().Before(c.core.NextTickAt()) {
			c.core.Busy(b.clock(), b.ops.Busy(c.id))
			c.core.Tick(b.clock())
		}
		c.auditIfDue()
		c.runActions()
	}
	b.lastTickAt = b.clock()
	b.ops.Tick(b.clock())
	b.deliverEvents()
}

// auditIfDue audits the session's accounts when the clock passes a multiple of the audit interval.
func (c *connection) auditIfDue() {
	b := c.bridge
	interval := c.core.cfg.AuditInterval()
	if interval == 0 || b.w.db.unavailable {
		return
	}
	if b.clock().Truncate(interval).After(b.lastTickAt) {
		c.audit()
	}
}

func (c *connection) audit() {
	for _, acc := range c.core.accountList {
		var stored []*linkv1.Digest
		for _, g := range c.core.GroupsInSync(acc.name) {
			r := c.bridge.w.db.readDigest(ReadDigest{Account: acc.name, Group: g})
			stored = append(stored, &linkv1.Digest{Group: g, Count: r.Count, Xor: r.Xor})
		}
		c.core.Audit(c.bridge.clock(), acc.name, stored)
	}
}
