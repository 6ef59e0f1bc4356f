package scan

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/fairlead/fairlead/internal/wake"
)

const (
	// reportTTL is how long a report from the plugin is valid. The plugin reports every minute.
	reportTTL = 3 * time.Minute
	// surveyPeriod is how long the plugin keeps reporting all accounts after a survey, because a user typically reviews
	// the accounts and then acts on them.
	surveyPeriod = 5 * time.Minute
	// surveyTimeout is how long the plugin has to respond to a survey. It may have to read files and query config
	// servers and vaults.
	surveyTimeout = 30 * time.Second
	// pluginConnectTimeout is how long a survey waits if no plugin is connected. A disconnected plugin reconnects
	// within a second.
	pluginConnectTimeout = 3 * time.Second
)

// ErrNoPlugin is returned if no plugin reports Clouddriver's accounts.
var ErrNoPlugin = errors.New("the plugin has not reported Clouddriver's accounts to this bridge. " +
	"Run \"fairlead doctor\" to check that the plugin is connected, and upgrade the plugin if it is older than the bridge. " +
	"With standalone bridges, this feature requires a single bridge replica (docs/dynamic-accounts.md)")

// Report holds the accounts that the Clouddriver plugin reports.
type Report struct {
	// Definitions holds the accounts from sources other than Clouddriver's database, by name.
	Definitions map[string][]byte
	// Credentials holds the resolved credentials of configured and stored accounts whose definitions refer to external
	// credentials.
	Credentials map[string]Credentials
	// Survey is the value of Capture.Survey at the time that the plugin built the report.
	Survey uint64
}

// reportTracker holds the plugin's latest report and the pending requests to the plugin.
type reportTracker struct {
	mu         sync.Mutex
	latest     *Report
	receivedAt time.Time
	// referring holds the stored accounts whose credentials the plugin must report.
	referring map[string]bool
	// connectedPlugins is the number of connected plugins.
	connectedPlugins int
	// survey counts the requests for an immediate full report. surveyedAt is the time of the last request.
	survey     uint64
	surveyedAt time.Time
	// captureChanged is closed and replaced when the requests change. reportReceived is closed and replaced when a
	// report arrives.
	captureChanged, reportReceived chan struct{}
}

func newReportTracker() *reportTracker {
	return &reportTracker{referring: map[string]bool{}, captureChanged: make(chan struct{}),
		reportReceived: make(chan struct{})}
}

// record stores a report. It returns the files that the credentials still need, by account, and whether the report
// differs from the previous one.
func (r *reportTracker) record(report Report) (missing map[string][]string, changed bool) {
	missing = map[string][]string{}
	for name, c := range report.Credentials {
		if paths := c.missingFiles(); len(paths) > 0 {
			missing[name] = paths
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	changed = r.latest == nil || !maps.EqualFunc(r.latest.Definitions, report.Definitions, func(a, b []byte) bool {
		return string(a) == string(b)
	}) || !maps.EqualFunc(r.latest.Credentials, report.Credentials, func(a, b Credentials) bool {
		return a.digest() == b.digest()
	})
	if len(missing) > 0 {
		report.Survey = 0 // The next report completes the survey.
	}
	r.latest, r.receivedAt = &report, time.Now()
	close(r.reportReceived)
	r.reportReceived = make(chan struct{})
	return missing, changed
}

// current returns the latest report, or nil if there is none or it has expired.
func (r *reportTracker) current() *Report {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.receivedAt) > reportTTL {
		return nil
	}
	return r.latest
}

// credentials returns the reported credentials of an account, and whether there are any.
func (r *reportTracker) credentials(name string) (c Credentials, ok bool) {
	report := r.current()
	if report == nil {
		return c, false
	}
	c, ok = report.Credentials[name]
	return c, ok
}

// requestCredentials requests the credentials of stored accounts from the plugin.
func (r *reportTracker) requestCredentials(names ...string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	added := false
	for _, name := range names {
		added = added || !r.referring[name]
		r.referring[name] = true
	}
	if added {
		r.notifyCaptureChanged()
	}
}

// notifyCaptureChanged wakes the goroutines that send the Capture to plugins. The caller must hold r.mu.
func (r *reportTracker) notifyCaptureChanged() {
	close(r.captureChanged)
	r.captureChanged = make(chan struct{})
}

// requestReport requests a full report and waits for one that was built after the call.
func (r *reportTracker) requestReport(ctx context.Context) (*Report, error) {
	r.mu.Lock()
	timeout := surveyTimeout
	if r.connectedPlugins == 0 {
		timeout = pluginConnectTimeout
	}
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, ErrNoPlugin)
	defer cancel()
	r.survey++
	r.surveyedAt = time.Now()
	number := r.survey
	r.notifyCaptureChanged()
	r.mu.Unlock()
	for {
		r.mu.Lock()
		latest, received := r.latest, r.reportReceived
		r.mu.Unlock()
		if latest != nil && latest.Survey >= number {
			return latest, nil
		}
		select {
		case <-received:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

// ensureRecentReport requests a full report from a connected plugin, unless there is a recent one. One API call can
// name a thousand accounts.
func (r *reportTracker) ensureRecentReport(ctx context.Context) error {
	r.mu.Lock()
	skip := r.connectedPlugins == 0 || r.latest != nil && r.latest.Survey == r.survey &&
		time.Since(r.surveyedAt) < surveyTimeout
	r.mu.Unlock()
	if skip {
		return nil
	}
	_, err := r.requestReport(ctx)
	return err
}

// addRequests adds the pending survey and credential requests to c.
func (r *reportTracker) addRequests(c *Capture) {
	r.mu.Lock()
	defer r.mu.Unlock()
	c.Survey = r.survey
	if time.Since(r.surveyedAt) < surveyPeriod {
		c.Configured, c.Except = []string{"*"}, nil
	}
	for name := range r.referring {
		if !slices.Contains(c.Referring, name) {
			c.Referring = append(c.Referring, name)
		}
	}
	slices.Sort(c.Referring) // Sorted for comparison with the previous Capture.
}

// TrackPlugin counts a plugin as connected until done is called.
func (s *Scanner) TrackPlugin() (done func()) {
	add := func(n int) {
		s.reports.mu.Lock()
		defer s.reports.mu.Unlock()
		s.reports.connectedPlugins += n
	}
	add(1)
	return func() { add(-1) }
}

// CaptureChanged returns a channel that is closed when a new Capture must be sent to the plugin.
func (s *Scanner) CaptureChanged() <-chan struct{} {
	s.reports.mu.Lock()
	defer s.reports.mu.Unlock()
	return s.reports.captureChanged
}

// Report records the plugin's report of the accounts that Capture requested. It returns the files that the kubeconfigs
// reference and the report lacks. The plugin must send them immediately in another report.
func (s *Scanner) Report(report Report) (missing map[string][]string) {
	missing, changed := s.reports.record(report)
	if changed && len(missing) == 0 {
		wake.Notify(s.wakeup)
	}
	return missing
}
