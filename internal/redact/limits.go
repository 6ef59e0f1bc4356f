package redact

import (
	"encoding/json"
	"time"
)

// This file bounds the memory and the time of redaction. Beyond a limit, a message is omitted.

const (
	// maxScannedBytes limits the values that are read from a request, and maxStoredBytes the forms that are kept of
	// them. Each value and each form also counts with valueOverheadBytes.
	maxScannedBytes    = 32 << 20
	maxStoredBytes     = 8 << 20
	valueOverheadBytes = 32
	// maxFormBytes is how much of a value is kept. No message is that long, so only the start of a longer value can
	// match.
	maxFormBytes = maxMessageBytes + 16
	// maxNames and maxNameBytes limit the names that are kept intact. Any other name can only be redacted too much.
	maxNames     = 1000
	maxNameBytes = 253
	// maxSearchedBytes limits the searches for all messages of an outcome. Each search also counts with
	// searchOverheadBytes.
	maxSearchedBytes    = 2 << 30
	searchOverheadBytes = 64

	// minQueuedBytes is the size from which a request waits for one of the inspectionSlots.
	minQueuedBytes = 64 << 10
	queueTimeout   = 10 * time.Second
)

// inspectionSlots keeps concurrent operations, such as those of a group's members, from multiplying the memory of
// redaction. It is global because memory belongs to the process. The holder of a slot does no I/O.
var inspectionSlots = make(chan struct{}, 2)

// acquireSlot reports whether a request of the given size may be inspected. If so, the caller must call release.
func acquireSlot(size int) (release func(), isAcquired bool) {
	if size < minQueuedBytes {
		return func() {}, true
	}
	select {
	case inspectionSlots <- struct{}{}:
		return func() { <-inspectionSlots }, true
	case <-time.After(queueTimeout):
		return nil, false
	}
}

// giveUp stops the search for values, so that all messages are omitted.
func (r *secretRequest) giveUp() {
	r.isIncomplete = true
	r.values = nil
	r.isStored = nil
}

// mayScan counts a value or a line of the request, and reports whether it is within the limits.
func (r *secretRequest) mayScan(value any) bool {
	r.scannedBytes += valueOverheadBytes
	switch value := value.(type) {
	case string:
		r.scannedBytes += len(value)
	case json.Number:
		r.scannedBytes += len(value)
	}
	if r.scannedBytes > maxScannedBytes {
		r.giveUp()
	}
	return !r.isIncomplete
}

// store keeps one form of a value, unless that exceeds the limits.
func (r *secretRequest) store(form string) {
	if r.isStored[form] {
		return
	}
	r.storedBytes += len(form) + valueOverheadBytes
	if r.storedBytes > maxStoredBytes {
		r.giveUp()
	}
	if !r.isIncomplete {
		r.values = append(r.values, form)
		r.isStored[form] = true
	}
}

// searchedBytes returns the cost of redacting a message.
func (r *secretRequest) searchedBytes(text string) int64 {
	return int64(len(r.values)+len(r.phrases)) * int64(min(len(text), maxMessageBytes)+searchOverheadBytes)
}
