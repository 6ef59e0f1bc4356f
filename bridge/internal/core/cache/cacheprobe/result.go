package cacheprobe

import (
	"cmp"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/truncate"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

// Between each pair of limits, the previous result stays, so that a problem does not come and go.
const (
	// minFailedLookups take about 25 seconds. maxRunningLookups can be unanswered in a working Clouddriver.
	minFailedLookups, maxRunningLookups = 4, 1
	// minMissedWrites mean a lag of at least 20 seconds. maxPendingWrites can be on their way to a working replica.
	minMissedWrites, maxPendingWrites = 3, 1
)

const maxDetailBytes = 300

// State is what the reads of one Clouddriver have shown.
type State int

// The states. All states after Readable are failures.
const (
	// Unknown means that there is no current result.
	Unknown State = iota
	// Readable means that Clouddriver has read a current marker or, in polling mode, that its cache responds.
	Readable
	// Unreadable means that Clouddriver's reads fail or hang.
	Unreadable
	// Missing means that Clouddriver does not find the marker, or a table that the bridge has.
	Missing
	// OtherNamespace is like Missing, for a Clouddriver with another table namespace.
	OtherNamespace
	// Outdated means that Clouddriver reads an old marker.
	Outdated
)

// IsFailure reports whether Clouddriver is known not to read what the bridge writes.
func (s State) IsFailure() bool { return s > Readable }

// Result is the state of one Clouddriver. The zero value means that nothing is known.
type Result struct {
	State State
	// Error is the last error of a read, and FailingIndicators names Clouddriver's health indicators that are down.
	// Both only explain a failure, and can be empty.
	Error, FailingIndicators string
	// TableNamespace is Clouddriver's setting in the state OtherNamespace.
	TableNamespace string
	// StartingSince is when Clouddriver first reported that it is starting, or zero if it has started.
	StartingSince time.Time

	// newestRead is the highest sequence number that Clouddriver has read.
	newestRead int64
}

// WithoutSuccess returns the result for a Clouddriver that has no current reads. A failure stays.
func (r Result) WithoutSuccess() Result {
	if r.State == Readable {
		r.State = Unknown
	}
	return r
}

// Evaluate returns the result of a Clouddriver after a new report.
func (p *Prober) Evaluate(previous Result, report *clouddriverv1.GetStatusRequest) Result {
	p.mu.Lock()
	defer p.mu.Unlock()
	reads := report.GetCacheReads()
	if reads.GetStarting() {
		previous.StartingSince = cmp.Or(previous.StartingSince, time.Now())
		return previous.WithoutSuccess()
	}
	previous.StartingSince = time.Time{}

	switch {
	case reads == nil:
		return previous.WithoutSuccess()
	case reads.GetUnansweredLookups() >= minFailedLookups && reads.GetTableMissing():
		return p.describeFailure(previous, Missing, reads)
	case reads.GetUnansweredLookups() >= minFailedLookups:
		return p.describeFailure(previous, Unreadable, reads)
	case reads.GetUnansweredLookups() > maxRunningLookups:
		return previous.WithoutSuccess()
	case p.opts.IsPolling && report.GetCacheProbeResult() != nil:
		return Result{State: Readable}
	case reads.MarkersAgeMs == nil:
		return previous.WithoutSuccess()
	}
	return p.evaluateMarker(previous, reads)
}

func (p *Prober) evaluateMarker(previous Result, reads *clouddriverv1.CacheReads) Result {
	readAt := time.Now().Add(-time.Duration(reads.GetMarkersAgeMs()) * time.Millisecond)
	written, isRecent := p.sequenceAt(readAt)
	if !isRecent {
		return previous.WithoutSuccess()
	}

	read, isFound := reads.GetMarkers()[p.markerName]
	if isFound && written-read <= maxPendingWrites {
		return Result{State: Readable, newestRead: read}
	}

	// Counting from the newest read gives the bridge time to replace a marker that was deleted.
	previous.newestRead = max(previous.newestRead, read)
	if written-previous.newestRead < minMissedWrites {
		return previous.WithoutSuccess()
	}
	if isFound {
		return p.describeFailure(previous, Outdated, reads)
	}
	return p.describeFailure(previous, Missing, reads)
}

// sequenceAt returns the marker's sequence number at a time. It reports false if that time is too long ago.
func (p *Prober) sequenceAt(t time.Time) (int64, bool) {
	for laterWrites, writtenAt := range p.writtenAt {
		if !writtenAt.After(t) {
			return p.sequence - int64(laterWrites), true
		}
	}
	return 0, false
}

func (p *Prober) describeFailure(previous Result, state State, reads *clouddriverv1.CacheReads) Result {
	if state == Missing && p.isOtherNamespace(reads.GetTableNamespace()) {
		return Result{State: OtherNamespace, newestRead: previous.newestRead,
			TableNamespace: truncate.Bytes(reads.GetTableNamespace(), maxDetailBytes)}
	}
	return Result{State: state, newestRead: previous.newestRead,
		Error:             limitError(reads.GetError()),
		FailingIndicators: truncate.Bytes(strings.Join(reads.GetFailingIndicators(), ", "), maxDetailBytes)}
}

// isOtherNamespace compares table names, because PostgreSQL ignores the case of a namespace.
func (p *Prober) isOtherNamespace(namespace string) bool {
	table, _ := p.tables(store.MarkerType)
	return p.opts.Store.Dialect().TableName(namespace, store.MarkerType, false) != table
}
