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
	// reportAge is how old what the plugin reported may be; it reports each minute.
	reportTTL = 3 * time.Minute
	// surveyFor is how long all accounts are wanted after somebody asked for them: a person looks, then acts.
	surveyPeriod = 5 * time.Minute
	// surveyTime is how long the plugin may take to answer. It reads files, and asks config servers and vaults.
	surveyTimeout = 30 * time.Second
	// silenceTime is how long somebody waits who asks while no plugin is connected: one that was lost comes back within
	// a second.
	pluginConnectTimeout = 3 * time.Second
)

// ErrNoPlugin says that nobody tells which accounts Clouddriver has.
var ErrNoPlugin = errors.New("the plugin has not reported Clouddriver's accounts to this bridge. " +
	"Run \"fairlead doctor\" to check that the plugin is connected, and upgrade the plugin if it is older than the bridge. " +
	"With standalone bridges, this feature requires a single bridge replica (docs/dynamic-accounts.md)")

// Report is what Clouddriver's plugin says.
type Report struct {
	// Definitions of accounts in Clouddriver's other sources than its storage, by name.
	Definitions map[string][]byte
	// Credentials of these accounts, and of stored ones, whose definitions only refer to them.
	Credentials map[string]Credentials
	// Survey is Capture.Survey as the plugin knew it when it gathered all this.
	Survey uint64
}

// reports are what the plugin said last, and what it is asked for.
type reportTracker struct {
	mu         sync.Mutex
	latest     *Report
	receivedAt time.Time
	// referring are stored accounts whose credentials it shall tell.
	referring map[string]bool
	// listeners are plugins that are connected.
	connectedPlugins int
	// survey numbers requests for everything at once, the last one of which was made at surveyed.
	survey     uint64
	surveyedAt time.Time
	// asked and heard are closed, and others take their place, when something else is wanted, and when it reports.
	captureChanged, reportReceived chan struct{}
}

func newReportTracker() *reportTracker {
	return &reportTracker{referring: map[string]bool{}, captureChanged: make(chan struct{}),
		reportReceived: make(chan struct{})}
}

// take keeps a report. missing are files without which credentials are not whole; changed: it says something new.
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
		report.Survey = 0 // the next report answers
	}
	r.latest, r.receivedAt = &report, time.Now()
	close(r.reportReceived)
	r.reportReceived = make(chan struct{})
	return missing, changed
}

// present is the last report; nil: there is none, or it is too old to count.
func (r *reportTracker) current() *Report {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.receivedAt) > reportTTL {
		return nil
	}
	return r.latest
}

// credentials are those of an account to which its definition refers.
func (r *reportTracker) credentials(name string) (c Credentials, ok bool) {
	report := r.current()
	if report == nil {
		return c, false
	}
	c, ok = report.Credentials[name]
	return c, ok
}

// refers has the plugin tell the credentials of a stored account.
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

// ask wakes whoever tells the plugin what is wanted. The lock is held.
func (r *reportTracker) notifyCaptureChanged() {
	close(r.captureChanged)
	r.captureChanged = make(chan struct{})
}

// now is a report that was gathered after this call.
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

// lately has a connected plugin report all accounts, unless it has just done so: one call may name a thousand.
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

// wants completes what the plugin has to know.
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
	slices.Sort(c.Referring) // it is compared with what was said before
}

// Listens says that a plugin is connected, until done is called.
func (s *Scanner) TrackPlugin() (done func()) {
	add := func(n int) {
		s.reports.mu.Lock()
		defer s.reports.mu.Unlock()
		s.reports.connectedPlugins += n
	}
	add(1)
	return func() { add(-1) }
}

// Asked is closed when the plugin is to be told that something else is wanted.
func (s *Scanner) CaptureChanged() <-chan struct{} {
	s.reports.mu.Lock()
	defer s.reports.mu.Unlock()
	return s.reports.captureChanged
}

// Report takes what the plugin says of the accounts that Capture asks for. missing are files that kubeconfigs name: the
// next report shall have them, at once.
func (s *Scanner) Report(report Report) (missing map[string][]string) {
	missing, changed := s.reports.record(report)
	if changed && len(missing) == 0 {
		wake.Up(s.wakeup)
	}
	return missing
}
