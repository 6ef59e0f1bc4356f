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
	// pluginReportTTL is how long the list of accounts from the plugin is valid. The plugin sends the list every
	// minute.
	pluginReportTTL = 3 * time.Minute
	// fullReportPeriod is how long the plugin keeps sending all of Clouddriver's accounts after the bridge has asked
	// for them once. The period allows a user to review the accounts and then act on them.
	fullReportPeriod = 5 * time.Minute
	// fullReportTimeout is how long the bridge waits after it asks the plugin for all of Clouddriver's accounts. The
	// plugin may have to read files and query config servers and vaults.
	fullReportTimeout = 30 * time.Second
	// pluginConnectTimeout is how long a request for a full report waits if no plugin is connected. A disconnected
	// plugin reconnects within a second.
	pluginConnectTimeout = 3 * time.Second
)

// ErrNoPlugin is returned if no plugin reports Clouddriver's accounts.
var ErrNoPlugin = errors.New("the plugin has not reported Clouddriver's accounts to this bridge. " +
	"Run \"fairlead doctor\" to check that the plugin is connected, and upgrade the plugin if it is older than the bridge. " +
	"With standalone bridges, this feature requires a single bridge replica " +
	"(docs/reference/dynamic-accounts.md#move-accounts-with-their-kubeconfigs)")

// PluginReport holds the account definitions and credentials that the Clouddriver plugin sends to the bridge. A full
// report covers all accounts, regardless of the configured patterns.
type PluginReport struct {
	// Definitions holds the accounts from sources other than Clouddriver's database, by name.
	Definitions map[string][]byte
	// Credentials holds the resolved credentials of configured and stored accounts whose definitions refer to external
	// credentials.
	Credentials map[string]Credentials
	// FullReportSeq is the value of AccountSelection.FullReportSeq at the time that the plugin built the report.
	FullReportSeq uint64
}

// pluginReportTracker holds the latest PluginReport and the pending requests to the plugin.
type pluginReportTracker struct {
	mu           sync.Mutex
	latestReport *PluginReport
	receivedAt   time.Time
	// credentialRequests holds the stored accounts whose credentials the plugin must send.
	credentialRequests map[string]bool
	// connectedPlugins is the number of connected plugins.
	connectedPlugins int
	// fullReportSeq increases with each request for an immediate full report. fullReportRequestedAt is the time of the
	// last request.
	fullReportSeq         uint64
	fullReportRequestedAt time.Time
	// selectionChanged is closed and replaced when the bridge has a new request for the plugin. reportReceived is
	// closed
	// and replaced when a report arrives.
	selectionChanged, reportReceived chan struct{}
}

func newPluginReportTracker() *pluginReportTracker {
	return &pluginReportTracker{credentialRequests: map[string]bool{}, selectionChanged: make(chan struct{}),
		reportReceived: make(chan struct{})}
}

// recordReport stores a report from the plugin. missing lists, by account, the files that a kubeconfig references and
// the report lacks. changed is true if the report differs from the previous one.
func (r *pluginReportTracker) recordReport(report PluginReport) (missing map[string][]string, changed bool) {
	missing = map[string][]string{}
	for name, c := range report.Credentials {
		if paths := c.missingFiles(); len(paths) > 0 {
			missing[name] = paths
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	changed = r.latestReport == nil || !maps.EqualFunc(r.latestReport.Definitions, report.Definitions,
		func(a, b []byte) bool {
			return string(a) == string(b)
		}) || !maps.EqualFunc(r.latestReport.Credentials, report.Credentials, func(a, b Credentials) bool {
		return a.digest() == b.digest()
	})
	if len(missing) > 0 {
		report.FullReportSeq = 0 // Files are missing, so callers of requestFullReport must wait for the next report.
	}
	r.latestReport, r.receivedAt = &report, time.Now()
	close(r.reportReceived)
	r.reportReceived = make(chan struct{})
	return missing, changed
}

// currentReport returns the latest report, or nil if there is none or it has expired.
func (r *pluginReportTracker) currentReport() *PluginReport {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.receivedAt) > pluginReportTTL {
		return nil
	}
	return r.latestReport
}

// credentials returns the reported credentials of an account, and whether there are any.
func (r *pluginReportTracker) credentials(name string) (c Credentials, ok bool) {
	report := r.currentReport()
	if report == nil {
		return c, false
	}
	c, ok = report.Credentials[name]
	return c, ok
}

// requestCredentials requests the credentials of stored accounts from the plugin.
func (r *pluginReportTracker) requestCredentials(names ...string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	added := false
	for _, name := range names {
		added = added || !r.credentialRequests[name]
		r.credentialRequests[name] = true
	}
	if added {
		r.notifySelectionChanged()
	}
}

// notifySelectionChanged wakes the goroutines that send the AccountSelection to plugins. The caller must hold r.mu.
func (r *pluginReportTracker) notifySelectionChanged() {
	close(r.selectionChanged)
	r.selectionChanged = make(chan struct{})
}

// requestFullReport asks the plugin for all of Clouddriver's accounts, and waits for a report that the plugin built
// after the request.
func (r *pluginReportTracker) requestFullReport(ctx context.Context) (*PluginReport, error) {
	r.mu.Lock()
	timeout := fullReportTimeout
	if r.connectedPlugins == 0 {
		timeout = pluginConnectTimeout
	}
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, ErrNoPlugin)
	defer cancel()
	r.fullReportSeq++
	r.fullReportRequestedAt = time.Now()
	number := r.fullReportSeq
	r.notifySelectionChanged()
	r.mu.Unlock()
	for {
		r.mu.Lock()
		latest, received := r.latestReport, r.reportReceived
		r.mu.Unlock()
		if latest != nil && latest.FullReportSeq >= number {
			return latest, nil
		}
		select {
		case <-received:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

// ensureRecentFullReport calls requestFullReport, unless no plugin is connected or a recent full report exists. One API
// call can name a thousand accounts, and must not cause a request to the plugin for each account.
func (r *pluginReportTracker) ensureRecentFullReport(ctx context.Context) error {
	r.mu.Lock()
	skip := r.connectedPlugins == 0 || r.latestReport != nil && r.latestReport.FullReportSeq == r.fullReportSeq &&
		time.Since(r.fullReportRequestedAt) < fullReportTimeout
	r.mu.Unlock()
	if skip {
		return nil
	}
	_, err := r.requestFullReport(ctx)
	return err
}

// addPendingRequests adds the pending requests for a full report and for credentials to c.
func (r *pluginReportTracker) addPendingRequests(c *AccountSelection) {
	r.mu.Lock()
	defer r.mu.Unlock()
	c.FullReportSeq = r.fullReportSeq
	if time.Since(r.fullReportRequestedAt) < fullReportPeriod {
		c.ConfiguredPatterns, c.ExcludePatterns = []string{"*"}, nil
	}
	for name := range r.credentialRequests {
		if !slices.Contains(c.ExternalCredentialAccounts, name) {
			c.ExternalCredentialAccounts = append(c.ExternalCredentialAccounts, name)
		}
	}
	// Sort the names, so that c can be compared with the previous AccountSelection.
	slices.Sort(c.ExternalCredentialAccounts)
}

// TrackPluginConnection counts a plugin as connected until done is called.
func (s *Scanner) TrackPluginConnection() (done func()) {
	add := func(n int) {
		s.pluginReports.mu.Lock()
		defer s.pluginReports.mu.Unlock()
		s.pluginReports.connectedPlugins += n
	}
	add(1)
	return func() { add(-1) }
}

// AccountSelectionChanged returns a channel that is closed when a new AccountSelection must be sent to the plugin.
func (s *Scanner) AccountSelectionChanged() <-chan struct{} {
	s.pluginReports.mu.Lock()
	defer s.pluginReports.mu.Unlock()
	return s.pluginReports.selectionChanged
}

// RecordPluginReport stores the accounts that the plugin sent in response to AccountSelection. It returns the files
// that the
// kubeconfigs reference and the report lacks. The plugin must send these files immediately in another report.
func (s *Scanner) RecordPluginReport(report PluginReport) (missing map[string][]string) {
	missing, changed := s.pluginReports.recordReport(report)
	if changed && len(missing) == 0 {
		wake.Notify(s.wakeup)
	}
	return missing
}
