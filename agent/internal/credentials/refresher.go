package credentials

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/agent/internal/secrets"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/wake"
)

// Options configure a Refresher.
type Options struct {
	Policy       Policy
	SecretReader *secrets.Reader
	// RefreshInterval is how often a kubeconfig is read from its secret store. The default is 30 seconds.
	RefreshInterval time.Duration
	// ReadCounter is the metric that counts reads of the credentials, by result; see NewReadCounter. It may be nil.
	ReadCounter *prometheus.CounterVec
	// OnProblemChange is called when the error message that Refresher.Current returns changes. It may be nil.
	OnProblemChange func()
	Log             *slog.Logger
}

// These constants are the values of the result label in the metric from NewReadCounter.
const (
	readUnchanged = "unchanged"
	readChanged   = "changed"
	readFailed    = "failed"
)

// NewReadCounter returns a metric that counts reads of credentials, by result. All Refreshers share one such metric.
func NewReadCounter() *prometheus.CounterVec {
	v := prometheus.NewCounterVec(prometheus.CounterOpts{Name: "fairlead_agent_credentials_reads_total",
		Help: "Checks of credential sources for changes, by outcome."},
		[]string{"result"})
	for _, result := range []string{readUnchanged, readChanged, readFailed} {
		v.WithLabelValues(result)
	}
	return v
}

// Refresher keeps one account's credentials up to date.
type Refresher struct {
	source      *sourceReader
	readCounter *prometheus.CounterVec
	// onProblemChange is called when lastError changes.
	onProblemChange func()
	log             *slog.Logger
	// refreshRequests receives the signals from RequestRefresh.
	refreshRequests chan struct{}

	mu        sync.Mutex
	current   *ClusterAccess
	lastError string
	// lastCode is the reason code of lastError, if it has one.
	lastCode reasoncode.Code
}

// ErrNotLoaded indicates that the credentials have not been read yet.
var ErrNotLoaded = errors.New("the credentials have not been loaded yet")

// New returns a refresher. It does not read the credentials.
func New(account string, spec Location, opts Options) *Refresher {
	interval := opts.RefreshInterval
	switch {
	case spec.KubeconfigSecret == nil:
		interval = filePollInterval
	case interval <= 0:
		interval = secretPollInterval
	}
	opts.Log = cmp.Or(opts.Log, slog.New(slog.DiscardHandler))
	opts.Policy.skipTLSVerify = spec.Insecure
	return &Refresher{
		source: &sourceReader{location: spec, policy: opts.Policy, secretReader: opts.SecretReader,
			pollInterval: interval},
		readCounter: opts.ReadCounter, onProblemChange: opts.OnProblemChange, log: opts.Log.With("account", account),
		refreshRequests: make(chan struct{}, 1), lastError: ErrNotLoaded.Error(),
	}
}

// initialRetryDelay is the delay after the first failure. It doubles with each failure, up to the refresh interval.
const initialRetryDelay = time.Second

// Refresh reads the source once, and reports whether the credentials changed. It is not safe for concurrent use, and
// must not be called while Run is running.
func (r *Refresher) Refresh(ctx context.Context) (*ClusterAccess, bool) {
	access, err := r.source.read(ctx)
	if ctx.Err() != nil {
		return nil, false
	}
	_, before := r.Current()
	changed := r.recordResult(access, err)
	if _, after := r.Current(); after != before && r.onProblemChange != nil {
		r.onProblemChange()
	}
	if r.readCounter != nil {
		result := readUnchanged
		switch {
		case err != nil:
			result = readFailed
		case changed:
			result = readChanged
		}
		r.readCounter.WithLabelValues(result).Inc()
	}
	return access, changed
}

// Run polls the source until ctx is canceled, and calls onChange whenever the credentials change.
func (r *Refresher) Run(ctx context.Context, onChange func(*ClusterAccess)) {
	retryDelay := initialRetryDelay
	for {
		if access, updated := r.Refresh(ctx); updated {
			onChange(access)
		}
		wait := r.source.pollInterval
		if _, problem := r.Current(); problem != "" {
			wait = min(retryDelay, wait)
			retryDelay = min(2*retryDelay, r.source.pollInterval)
		} else {
			retryDelay = initialRetryDelay
		}
		if !r.wait(ctx, r.pollDelay(time.Now(), wait)) {
			return
		}
	}
}

// recordResult stores the result of a read, and reports whether the credentials changed.
func (r *Refresher) recordResult(access *ClusterAccess, err error) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err != nil {
		if r.lastError != err.Error() {
			r.log.Error("cannot load credentials", "error", err.Error(), "last_good", r.current != nil)
		}
		r.lastError, r.lastCode = err.Error(), reasoncode.FromError(err)
		return false
	}
	if access == nil {
		return false
	}
	if r.lastError != "" && r.current != nil {
		r.log.Info("credentials loaded after an earlier failure")
	}
	r.lastError, r.lastCode = "", ""
	if r.current != nil && r.current.Digest == access.Digest {
		return false
	}
	if r.current != nil {
		r.log.Info("credentials changed", "source", r.source.location.String())
	}
	r.current = access
	for _, note := range access.Warnings {
		r.log.Warn("part of the kubeconfig is ignored", "source", r.source.location.String(), "detail", note)
	}
	return true
}

// minRefreshInterval is the minimum interval between refreshes that RequestRefresh triggers.
const minRefreshInterval = time.Second

// wait blocks for d, or until a refresh is requested. It returns false if ctx is canceled.
func (r *Refresher) wait(ctx context.Context, d time.Duration) bool {
	earliest := time.Now().Add(min(minRefreshInterval, d))
	select {
	case <-ctx.Done():
		return false
	case <-r.refreshRequests:
		return backoff.Sleep(ctx, time.Until(earliest)) == nil
	case <-time.After(d):
		return true
	}
}

// RequestRefresh triggers an early refresh. It is called when the API server rejects the credentials.
func (r *Refresher) RequestRefresh() {
	wake.Notify(r.refreshRequests)
}

// Current returns the last ClusterAccess that loaded successfully, or nil if there is none. It also returns the error
// message of the latest read, or "" if that read succeeded.
func (r *Refresher) Current() (*ClusterAccess, string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.current, r.lastError
}

// ProblemCode returns the reason code of the error message from Current, or "" if it has none.
func (r *Refresher) ProblemCode() reasoncode.Code {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.lastCode
}

// Load reads the credentials once.
func Load(ctx context.Context, spec Location, opts Options) (*ClusterAccess, error) {
	return New("", spec, opts).source.read(ctx)
}

// pollDelay returns the time until the next poll. The files of all accounts are polled at the same time, because waking
// the process costs more than a poll. Requests to a secret store are spread out instead.
func (r *Refresher) pollDelay(now time.Time, interval time.Duration) time.Duration {
	if r.source.location.KubeconfigSecret == nil {
		return now.Add(interval).Round(interval).Sub(now)
	}
	return interval - interval/8 + rand.N(interval/4+1)
}
