package link

import (
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/internal/limits"
	"github.com/fairlead/fairlead/internal/reasoncode"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// ReceivedSession handles a frame from the session stream.
func (b *Bridge) ReceivedSession(now time.Time, frame *linkv1.SessionUp) {
	b.advanceClock(now)
	if b.ended {
		return
	}
	b.liveness.recordFrame(b.now)
	if b.agent == nil {
		b.receiveHello(frame.GetHello())
		return
	}
	if b.sessionFrames.len() > 8*b.cfg.Accounts {
		b.endSession(linkv1.Close_CODE_PROTOCOL, "the agent is not reading the responses to its account declarations")
		return
	}
	switch f := frame.GetFrame().(type) {
	case *linkv1.SessionUp_Hello:
		b.closeWithProtocolError("the agent sent a second hello")
	case *linkv1.SessionUp_Proof:
		b.closeWithProtocolError("the agent sent an unrequested identity proof")
	case *linkv1.SessionUp_Accounts:
		b.handleDeclaration(f.Accounts.GetAccounts(), f.Accounts.GetRemoved())
	case *linkv1.SessionUp_Facts:
		b.receiveClusterInfo(f.Facts)
	case *linkv1.SessionUp_Compared:
		b.receiveSyncStatus(f.Compared)
	case *linkv1.SessionUp_SyncProgress:
		b.receiveProgress(f.SyncProgress)
	case *linkv1.SessionUp_Relisted:
		b.receiveRelisted(f.Relisted)
	case *linkv1.SessionUp_HandoverCheckResult:
		b.emit(HandoverCheckDone{Result: f.HandoverCheckResult})
	case *linkv1.SessionUp_Assigned:
		b.emit(Unassigned{Assigned: f.Assigned})
	case *linkv1.SessionUp_Heartbeat:
		b.pendingHeartbeat = f.Heartbeat
	case *linkv1.SessionUp_Goodbye:
		if !b.goodbyeReceived {
			b.goodbyeReceived = true
			b.emit(Note{What: NoteDraining, Reason: f.Goodbye.GetReason()})
		}
	}
}

// receiveHello accepts the session, or rejects an incompatible agent with a reason that states which side to upgrade.
func (b *Bridge) receiveHello(h *linkv1.Hello) {
	tooOld := CheckAgent(h.GetAgent().GetVersion(), Capability(h.GetCapability()), b.cfg.MinimumCapability)
	newest := max(h.GetCatsFormat(), h.GetNewestCatsFormat())
	switch {
	case h == nil:
		b.closeWithProtocolError("the agent's first frame was not hello")
	case tooOld != nil:
		b.Close(b.now, linkv1.Close_CODE_REFUSED, tooOld.Error(), 0)
	case Capability(h.GetMinimumCapability()) > b.cfg.Capability:
		b.Close(b.now, linkv1.Close_CODE_REFUSED, fmt.Sprintf(
			"agent version %q requires a bridge with capability level %d, but this bridge has %d; upgrade the bridge",
			h.GetAgent().GetVersion(), h.GetMinimumCapability(), b.cfg.Capability), 0)
	case newest < b.cfg.OldestFormat:
		b.Close(b.now, linkv1.Close_CODE_REFUSED, fmt.Sprintf(
			"agent version %q uses cache format %d, but this bridge requires %d or later; upgrade the agent",
			h.GetAgent().GetVersion(), newest, b.cfg.OldestFormat), 0)
	case h.GetCatsFormat() > b.cfg.Format:
		b.Close(b.now, linkv1.Close_CODE_REFUSED, fmt.Sprintf(
			"agent version %q uses cache format %d, but this bridge supports up to %d; upgrade the bridge",
			h.GetAgent().GetVersion(), h.GetCatsFormat(), b.cfg.Format), 0)
	case h.GetAgent().GetInstance() == "":
		b.closeWithProtocolError("the agent's hello has no instance ID")
	case len(h.GetAgent().GetInstance()) > maxNameBytes:
		b.closeWithProtocolError(fmt.Sprintf("the agent's hello has an instance ID of %d bytes (limit %d)",
			len(h.GetAgent().GetInstance()), maxNameBytes))
	default:
		b.acceptSession(h)
	}
}

// maxResumeEpoch is the highest epoch that an agent may resume. A resume raises the fence, which must never overflow.
const maxResumeEpoch = 1 << 62

// acceptSession responds to a valid Hello with Welcome and declares the agent's accounts.
func (b *Bridge) acceptSession(h *linkv1.Hello) {
	b.agent = h.GetAgent()
	b.liveness.reset(b.now, b.cfg.Heartbeat, b.cfg.Silence)
	if b.cfg.Age > 0 {
		b.expiresAt = b.now.Add(time.Duration(float64(b.cfg.Age) * (0.8 + 0.4*b.cfg.Rand.Float64())))
	}
	for _, r := range h.GetResumes() {
		if r.GetEpoch() <= maxResumeEpoch && len(b.resumeRequestsByAccount) < b.cfg.Accounts {
			b.resumeRequestsByAccount[r.GetAccount()] = r
		}
	}
	// The flow control window of this session never exceeds the initial credit that Welcome grants.
	b.cfg.Window = min(b.cfg.Share(), b.cfg.Window)
	b.sendSession(&linkv1.SessionDown{Frame: &linkv1.SessionDown_Welcome{Welcome: &linkv1.Welcome{
		Capability:          uint32(b.cfg.Capability),
		CatsFormat:          min(max(h.GetCatsFormat(), h.GetNewestCatsFormat()), b.cfg.Format), // newest common format
		Bridge:              b.cfg.Bridge,
		Session:             b.cfg.Session,
		SessionSecret:       b.cfg.Secret,
		HeartbeatIntervalMs: uint32(b.cfg.Heartbeat.Milliseconds()),
		SilenceMs:           uint32(b.cfg.Silence.Milliseconds()),
		MaximumAgeMs:        uint64(max(b.cfg.Age, 0).Milliseconds()),
		InventoryCredit:     uint64(b.cfg.Window),
		MaximumBodyBytes:    uint32(b.cfg.MaximumBody),
		CheckIntervalMs:     uint32(b.cfg.CheckInterval.Milliseconds()),
		AuditIntervalMs:     b.auditIntervalMillis(),
		MetricsIntervalMs:   uint32(b.cfg.MetricsInterval.Milliseconds()),
		MaximumFrameBytes:   MaxFrameBytes,
		OverseenTypes:       b.cfg.Overseen,
	}}})
	if b.awaitingAccounts = h.GetAccountsFollow(); !b.awaitingAccounts {
		b.handleDeclaration(h.GetAccounts(), nil)
	}
}

func (b *Bridge) sendSession(frame *linkv1.SessionDown) { b.sessionFrames.push(frame) }

// These limits bound the data that an agent reports about itself and its accounts, because every bridge keeps a copy.
const (
	maxNameBytes        = limits.NameBytes
	maxDeclarationBytes = limits.DeclarationBytes
	// maxClusterInfoBytes is enough for 10,000 namespaces and 10,000 kinds.
	maxClusterInfoBytes = limits.FactsBytes
	// maxSessionClusterInfoBytes limits the cluster information of all accounts in a session.
	maxSessionClusterInfoBytes = limits.FactsPerAgentBytes
)

// receiveClusterInfo stores an account's cluster information. It delays storing until the registry accepts the account,
// so that an agent cannot write to another agent's accounts. Information that exceeds a size limit is replaced with an
// error message.
func (b *Bridge) receiveClusterInfo(f *linkv1.Facts) {
	b.receivedPermissions.restoreIn(f.GetAccess())
	acc := b.accounts[f.GetAccount()]
	size := proto.Size(f)
	if size > maxClusterInfoBytes {
		f = &linkv1.Facts{Account: f.GetAccount(), ProblemCode: string(reasoncode.TooLarge),
			Problem: fmt.Sprintf(
				"the cluster information reported by the agent is %d bytes, which exceeds the limit of %d; restrict the account to specific namespaces", size, maxClusterInfoBytes)}
		size = 0
	}
	if acc != nil {
		if b.clusterInfoBytes += size - acc.clusterInfoBytes; b.clusterInfoBytes > maxSessionClusterInfoBytes {
			b.clusterInfoBytes -= size
			f = &linkv1.Facts{Account: f.GetAccount(), ProblemCode: string(reasoncode.TooLarge),
				Problem: fmt.Sprintf(
					"the cluster information for all of this agent's accounts exceeds %d bytes; move some accounts to another agent", maxSessionClusterInfoBytes)}
			size = 0
		}
		acc.clusterInfoBytes = size
	}
	switch {
	case acc == nil:
		b.emit(Note{What: NoteDiscarded, Account: f.GetAccount(), Reason: "cluster information for an undeclared account"})
	case acc.accepted:
		b.emit(StoreFacts{Facts: f})
	default:
		acc.pendingClusterInfo = f
	}
}

// RecordActivity resets the liveness timeout. Call it for each frame on the operations stream, which Operations
// handles.
func (b *Bridge) RecordActivity(now time.Time) {
	b.advanceClock(now)
	b.liveness.recordFrame(b.now)
}

// HasMissedHeartbeat reports whether the agent has sent nothing for one and a half heartbeat intervals.
func (b *Bridge) HasMissedHeartbeat(now time.Time) bool {
	return b.agent != nil && now.Sub(b.liveness.lastReceivedAt) > b.cfg.Heartbeat*3/2
}

// Drain asks the agent to finish its work and reconnect to another bridge. The session ends when the agent disconnects
// or the grace period expires.
func (b *Bridge) Drain(now time.Time, addresses []string, reason string) {
	b.advanceClock(now)
	if b.ended || b.draining {
		return
	}
	b.draining, b.drainDeadline = true, b.now.Add(b.cfg.Grace)
	b.emit(Note{What: NoteDraining, Reason: reason})
	if b.agent == nil {
		b.Close(b.now, linkv1.Close_CODE_DRAINED, reason, 0)
		return
	}
	b.sendSession(&linkv1.SessionDown{Frame: &linkv1.SessionDown_Drain{Drain: &linkv1.Drain{
		GraceMs: uint32(b.cfg.Grace.Milliseconds()), Addresses: addresses, Reason: reason}}})
}

// Assign assigns a dynamic account to the agent. Nothing is sent unless the session is open. The agent confirms the
// assignment by declaring the account.
func (b *Bridge) Assign(now time.Time, a *linkv1.Assign) {
	b.advanceClock(now)
	if !b.ended && b.agent != nil {
		b.sendSession(&linkv1.SessionDown{Frame: &linkv1.SessionDown_Assign{Assign: a}})
	}
}

// Withdraw revokes the assignment of a dynamic account.
func (b *Bridge) Withdraw(now time.Time, account string) {
	b.advanceClock(now)
	if !b.ended && b.agent != nil {
		b.sendSession(&linkv1.SessionDown{Frame: &linkv1.SessionDown_Withdraw{Withdraw: &linkv1.Withdraw{
			Account: account}}})
	}
}

// Leaving reports whether the agent has announced its shutdown (Goodbye) and the session is still open. Such a session
// ends after its last operation (see Busy).
func (b *Bridge) Leaving() bool { return b.goodbyeReceived && !b.ended }

// Busy records whether the session has operations in progress. Call it on each tick. If the agent has announced its
// shutdown (Goodbye) and busy is false, Busy closes the session.
func (b *Bridge) Busy(now time.Time, busy bool) {
	b.advanceClock(now)
	if b.goodbyeReceived && !busy {
		b.Close(b.now, linkv1.Close_CODE_DRAINED, "the agent disconnected", 0)
	}
}

// Close ends the session.
func (b *Bridge) Close(now time.Time, code linkv1.Close_Code, reason string, retryAfter time.Duration) {
	b.advanceClock(now)
	if b.ended {
		return
	}
	b.sendSession(&linkv1.SessionDown{Frame: &linkv1.SessionDown_Close{Close: &linkv1.Close{
		Code: code, Reason: reason, RetryAfterMs: uint32(retryAfter.Milliseconds())}}})
	b.endSession(code, reason)
}

// closeWithProtocolError closes the session because the agent violated the protocol.
func (b *Bridge) closeWithProtocolError(reason string) {
	b.Close(b.now, linkv1.Close_CODE_PROTOCOL, reason, 0)
}

func (b *Bridge) endSession(code linkv1.Close_Code, reason string) {
	b.ended = true
	// Drop pending actions and frames, because nothing is processed after the session ends.
	b.actions = queue[Action]{}
	b.inventoryFrames = queue[*linkv1.InventoryDown]{}
	b.accounts, b.accountList = nil, nil
	b.emit(Hangup{Code: code, Reason: reason})
}

// Lost records that the session's streams have closed. The host program may still report the results of earlier
// actions, which the Bridge then ignores.
func (b *Bridge) Lost(now time.Time, reason string) {
	b.advanceClock(now)
	code := linkv1.Close_CODE_UNSPECIFIED
	if b.draining || b.goodbyeReceived {
		code = linkv1.Close_CODE_DRAINED // This is a normal shutdown: an agent may disconnect right after Goodbye.
	}
	if !b.ended {
		b.endSession(code, reason)
	}
	b.sessionFrames = queue[*linkv1.SessionDown]{}
}

// Tick advances the clock and runs timers. Call it about once a second; calls before NextTickAt may be skipped.
func (b *Bridge) Tick(now time.Time) {
	b.advanceClock(now)
	switch {
	case b.ended:
		return
	case b.liveness.hasTimedOut(b.now):
		b.Close(b.now, linkv1.Close_CODE_SILENCE, fmt.Sprintf("no data received from the agent for %s",
			b.now.Sub(b.liveness.lastReceivedAt)), 0)
		return
	case b.draining && !b.now.Before(b.drainDeadline):
		b.Close(b.now, linkv1.Close_CODE_DRAINED, "the drain grace period expired", 0)
		return
	case !b.draining && !b.expiresAt.IsZero() && !b.now.Before(b.expiresAt):
		b.Drain(b.now, nil, "the session reached its maximum age and is being rebalanced")
	}
	if b.declareRetryTimer.isDue(b.now) && !b.declareInProgress {
		b.emitDeclare()
	}
	b.tickAccounts()
}

// NextTickAt returns a time before which Tick and Busy have nothing to do. Any other call can change that time.
func (b *Bridge) NextTickAt() time.Time {
	isEnding := b.ended || b.draining || b.goodbyeReceived
	isResyncing := b.activeResyncs > 0 || b.resyncSlotQueue.len() > 0
	isRetrying := b.declareRetryTimer.isSet() || slices.ContainsFunc(b.accountList, (*bridgeAccount).isRetrying)
	if isEnding || isResyncing || isRetrying {
		return b.now
	}

	timeoutAt := b.liveness.lastReceivedAt.Add(b.liveness.timeout)
	if !b.expiresAt.IsZero() && b.expiresAt.Before(timeoutAt) {
		return b.expiresAt
	}
	return timeoutAt
}

// UnprocessedBytes returns the size of the inventory frames that were received and still wait for the database.
func (b *Bridge) UnprocessedBytes() int {
	if b.ended {
		return 0
	}
	return b.creditUsed - b.creditToReturn
}

// Waiting reports which streams have frames to send.
func (b *Bridge) Waiting() (session, inventory bool) {
	return b.sessionFrames.len() > 0 || b.pendingHeartbeat != nil && !b.ended, b.inventoryFrames.len() > 0 && !b.ended
}

// NextSession returns the next frame for the session stream, or nil if there is none.
func (b *Bridge) NextSession() *linkv1.SessionDown {
	if frame, ok := b.sessionFrames.pop(); ok {
		return frame
	}
	if b.pendingHeartbeat != nil && !b.ended {
		frame := &linkv1.SessionDown{Frame: &linkv1.SessionDown_Heartbeat{Heartbeat: b.pendingHeartbeat}}
		b.pendingHeartbeat = nil
		return frame
	}
	return nil
}
