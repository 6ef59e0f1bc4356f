package link

import (
	"slices"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file buffers operation output until the caller has consumed it.
//
// Each operation has a buffer of minOutputBufferBytes, and reserves more from its lane's budget in steps of a quarter
// of its window. A bridge grants credit at the latest when the caller has consumed one such step. An operation with a
// reservation therefore waits only for its own caller, and the operations that share a budget cannot deadlock.

// discardOutput drops an operation's output when it can no longer be delivered in full. A read operation is canceled,
// and its caller may retry. A mutation keeps running, and its outcome is reported as RESULT_LOST when it finishes.
func (l *operationLedger) discardOutput(e *ledgerEntry, reason string) {
	l.freeChunks(e)
	e.sentOffset = e.endOffset
	switch {
	case e.state == entryFinished && e.outcome.GetState() == linkv1.Outcome_STATE_DONE:
		e.outcome = resultLostOutcome(reason)
	case e.state == entryRunning:
		e.outcome = resultLostOutcome(reason)
		if !e.isMutation {
			l.requestCancel(e, reason)
		}
	}
	l.scheduleSend(e)
}

func (l *operationLedger) freeChunks(e *ledgerEntry) {
	for _, c := range e.chunks {
		l.outputBytes -= len(c)
	}
	e.chunks, e.baseOffset = nil, e.endOffset
	e.updateReservation()
}

// creditSteps is the number of steps in which a bridge renews the credit for one window of output.
const creditSteps = 4

func (e *ledgerEntry) bufferedBytes() int { return int(e.endOffset - e.baseOffset) }

func (e *ledgerEntry) stepBytes() int { return int(e.outputWindow / creditSteps) }

// updateReservation adjusts the entry's reservation to its buffered output. A finished operation writes no more, so it
// needs no whole step.
func (e *ledgerEntry) updateReservation() {
	bytes := max(e.bufferedBytes()-minOutputBufferBytes, 0)
	if e.state == entryRunning {
		steps := (bytes + e.stepBytes() - 1) / e.stepBytes()
		bytes = steps * e.stepBytes()
	}
	e.lane.reservedBytes += bytes - e.reservedBytes
	e.reservedBytes = bytes
}

// outputCapacity returns how many bytes an operation may write, given its credit and the available buffer space.
func (l *operationLedger) outputCapacity(id string) int {
	e := l.entries[id]
	switch {
	case e == nil || e.state != entryRunning:
		return 0
	case e.abandonedByCaller || e.outcome != nil:
		// The output will be discarded, so the operation need not block.
		return maxChunkBytes
	}

	freeSteps := max(l.cfg.Bytes-e.lane.reservedBytes, 0) / e.stepBytes()
	bufferBytes := min(minOutputBufferBytes+e.reservedBytes+freeSteps*e.stepBytes(), int(e.outputWindow))
	space := max(bufferBytes-e.bufferedBytes(), 0)
	credit := e.creditLimit - min(e.creditLimit, e.endOffset)
	return int(min(uint64(space), credit))
}

func (l *operationLedger) appendOutput(id string, data []byte) {
	e := l.entries[id]
	if e == nil || e.state != entryRunning || len(data) == 0 {
		return
	}
	e.endOffset += uint64(len(data))
	if e.abandonedByCaller || e.outcome != nil {
		e.baseOffset, e.sentOffset = e.endOffset, e.endOffset
		return
	}
	l.outputBytes += len(data)
	e.updateReservation()
	if n := len(e.chunks); n > 0 && len(e.chunks[n-1])+len(data) <= minOutputBufferBytes {
		// Appending is safe, because frames that were already returned refer only to the earlier part of the chunk.
		e.chunks[n-1] = append(e.chunks[n-1], data...)
		data = nil
	}
	for len(data) > 0 {
		n := min(len(data), maxChunkBytes)
		e.chunks = append(e.chunks, data[:n:n])
		data = data[n:]
	}
	l.scheduleSend(e)
}

// trimOutput frees the output that the caller has consumed. The bridge grants at most outputWindow bytes beyond what
// the caller has consumed, so all output before creditLimit-outputWindow can be freed.
func (l *operationLedger) trimOutput(e *ledgerEntry) {
	if e.creditLimit < e.outputWindow {
		return
	}
	consumed := min(e.creditLimit-e.outputWindow, e.sentOffset)
	for e.baseOffset < consumed {
		n := int(min(consumed-e.baseOffset, uint64(len(e.chunks[0]))))
		e.baseOffset += uint64(n)
		l.outputBytes -= n
		e.chunks[0] = e.chunks[0][n:]
		if len(e.chunks[0]) == 0 {
			e.chunks = slices.Delete(e.chunks, 0, 1)
		}
	}
	e.updateReservation()
}

// scheduleSend adds an entry to the send queue if it may have something to send.
func (l *operationLedger) scheduleSend(e *ledgerEntry) {
	if !e.inSendQueue && !e.removed && e.awaitedByBridge && !e.abandonedByCaller && (e.sentOffset < e.endOffset &&
		e.sentOffset < e.creditLimit || l.canSendOutcome(e)) {
		e.inSendQueue = true
		e.lane.sendQueue.push(e)
	}
}

// canSendOutcome reports whether the entry's outcome is ready to send. If the output of a read operation was discarded,
// the outcome is sent without waiting for the operation to stop.
func (l *operationLedger) canSendOutcome(e *ledgerEntry) bool {
	return !e.outcomeSent && e.outcome != nil && e.sentOffset == e.endOffset && (e.state == entryFinished ||
		!e.isMutation)
}

// mayHaveFrame reports whether nextFrame may return a frame.
func (l *operationLedger) mayHaveFrame() bool {
	for i := range l.lanes {
		if l.lanes[i].sendQueue.len() > 0 {
			return true
		}
	}
	return false
}

// nextFrame returns the next frame of the next lane that has one, or nil.
func (l *operationLedger) nextFrame() *linkv1.OperationUp {
	for range laneCount {
		l.lastSentLane = (l.lastSentLane + 1) % laneCount
		if frame := l.nextFrameOf(&l.lanes[l.lastSentLane]); frame != nil {
			return frame
		}
	}
	return nil
}

func (l *operationLedger) nextFrameOf(lane *ledgerLane) *linkv1.OperationUp {
	for {
		e, ok := lane.sendQueue.pop()
		if !ok {
			return nil
		}
		e.inSendQueue = false
		if e.removed || !e.awaitedByBridge || e.abandonedByCaller {
			continue
		}
		if data := e.nextOutput(); len(data) > 0 {
			frame := &linkv1.OperationUp{Id: e.id,
				Frame: &linkv1.OperationUp_Output{Output: &linkv1.Output{Offset: e.sentOffset, Data: data}}}
			e.sentOffset += uint64(len(data))
			l.trimOutput(e)
			l.scheduleSend(e)
			return frame
		}
		if l.canSendOutcome(e) {
			e.outcomeSent = true
			return &linkv1.OperationUp{Id: e.id, Frame: &linkv1.OperationUp_Outcome{Outcome: e.outcome}}
		}
	}
}

// nextOutput returns the next bytes of output to send.
func (e *ledgerEntry) nextOutput() []byte {
	offset := e.baseOffset
	for _, c := range e.chunks {
		if e.sentOffset < offset+uint64(len(c)) {
			data := c[e.sentOffset-offset:]
			maxBytes := min(e.creditLimit-min(e.creditLimit, e.sentOffset), maxChunkBytes)
			return data[:min(uint64(len(data)), maxBytes)]
		}
		offset += uint64(len(c))
	}
	return nil
}
