package plugin

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/fairlead/fairlead/internal/truncate"
)

const (
	// reportTimeout is how long a connected Clouddriver may send no report.
	reportTimeout = 40 * time.Second
	// maxReportInterval is the longest time between two reports, or two account streams, of a working plugin.
	maxReportInterval = KeepAliveInterval + 2*time.Second
)

// silenceTracker finds the Clouddrivers that have an account stream to this bridge, but send no reports. Behind a load
// balancer, the reports can go to any bridge.
type silenceTracker struct {
	mu       sync.Mutex
	watchers map[string]*accountWatcher
}

// accountWatcher is a Clouddriver that watches this bridge's accounts.
type accountWatcher struct {
	openStreams int
	closedAt    time.Time
	// silentSince is the time of the last report to any bridge, or of the connection.
	silentSince time.Time
}

// isConnected also covers the gap between two streams, because a plugin reconnects after each failure.
func (w *accountWatcher) isConnected() bool {
	return w.openStreams > 0 || time.Since(w.closedAt) < maxReportInterval
}

func (w *accountWatcher) isOverdue(timeout time.Duration) bool {
	return w.isConnected() && time.Since(w.silentSince) >= timeout
}

// trackStream expects reports from a Clouddriver until the returned function is called.
func (t *silenceTracker) trackStream(name string) (end func()) {
	name = truncate.Bytes(name, maxClouddriverNameBytes)
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.watchers, func(_ string, w *accountWatcher) bool { return !w.isConnected() })
	if name == "" || len(t.watchers) >= maxClouddrivers {
		return func() {}
	}

	if t.watchers == nil {
		t.watchers = map[string]*accountWatcher{}
	}
	if t.watchers[name] == nil {
		t.watchers[name] = &accountWatcher{silentSince: time.Now()}
	}
	w := t.watchers[name]
	w.openStreams++

	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		w.openStreams--
		w.closedAt = time.Now()
	}
}

func (t *silenceTracker) recordReport(name string, at time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if w := t.watchers[name]; w != nil && at.After(w.silentSince) {
		w.silentSince = at
	}
}

func (t *silenceTracker) isOverdue(name string, timeout time.Duration) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	w := t.watchers[name]
	return w != nil && w.isOverdue(timeout)
}

func (t *silenceTracker) listNames() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Sorted(maps.Keys(t.watchers))
}

// ReportingClouddrivers returns the names of the Clouddrivers that have just reported to this bridge.
func (s *Server) ReportingClouddrivers() (names []string) {
	for _, r := range s.listReports() {
		if r.name != "" && time.Since(r.receivedAt) < maxReportInterval {
			names = append(names, r.name)
		}
	}
	return names
}

// SilentClouddrivers returns the names of the Clouddrivers that are connected, but report to no bridge.
// mayReportElsewhere reports whether a name may be among another bridge's ReportingClouddrivers.
func (s *Server) SilentClouddrivers(mayReportElsewhere func(name string) bool) (names []string) {
	for _, name := range s.silence.listNames() {
		if s.opts.RemoteAuth != nil && mayReportElsewhere(name) {
			s.silence.recordReport(name, time.Now().Add(-maxReportInterval))
		}
		if s.silence.isOverdue(name, reportTimeout) {
			names = append(names, name)
		}
	}
	return names
}
