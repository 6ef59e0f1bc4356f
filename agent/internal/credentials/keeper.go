package credentials

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/agent/internal/secrets"
	"github.com/fairlead/fairlead/internal/wake"
)

// Options of all keepers.
type Options struct {
	Policy  Policy
	Secrets *secrets.Reader
	// Refresh is how often a secret is read again; 0: every 30 seconds.
	RefreshInterval time.Duration
	// Reads counts what was read, by result (NewReads); nil: nobody counts.
	Reads *prometheus.CounterVec
	// Troubled is called when the problem that Current tells is another one; nil: nobody wants to know.
	OnProblemChange func()
	Log             *slog.Logger
}

// What becomes of a look at a source.
const (
	readUnchanged = "unchanged"
	readChanged   = "changed"
	readFailed    = "failed"
)

// NewReads makes the counter of all keepers.
func NewReadCounter() *prometheus.CounterVec {
	v := prometheus.NewCounterVec(prometheus.CounterOpts{Name: "fairlead_agent_credentials_reads_total",
		Help: "Checks of credential sources for changes, by outcome."},
		[]string{"result"})
	for _, result := range []string{readUnchanged, readChanged, readFailed} {
		v.WithLabelValues(result)
	}
	return v
}

// Keeper keeps one account's access up to date.
type Refresher struct {
	source *source
	reads  *prometheus.CounterVec
	// troubled is told when problem changes.
	onProblemChange func()
	log             *slog.Logger
	// poked: look now.
	refreshRequests chan struct{}

	mu      sync.Mutex
	current *Access
	problem string
}

// ErrNone: the credentials have not been read yet.
var ErrNotLoaded = errors.New("the credentials have not been loaded yet")

// New makes a keeper. It reads nothing.
func New(account string, spec Spec, opts Options) *Refresher {
	interval := opts.RefreshInterval
	switch {
	case spec.Secret == nil:
		interval = filePollInterval
	case interval <= 0:
		interval = secretPollInterval
	}
	if opts.Log == nil {
		opts.Log = slog.New(slog.DiscardHandler)
	}
	opts.Policy.insecure = spec.Insecure
	return &Refresher{
		source: &source{spec: spec, policy: opts.Policy, secrets: opts.Secrets, interval: interval},
		reads:  opts.Reads, onProblemChange: opts.OnProblemChange, log: opts.Log.With("account", account),
		refreshRequests: make(chan struct{}, 1), problem: ErrNotLoaded.Error(),
	}
}

// firstRetry is the pause after a failure; it doubles up to the usual interval.
const initialRetryDelay = time.Second

// Look reads the source once; false: there is no other Access than before. It is called by one goroutine at a time: by
// Run's, once that runs.
func (r *Refresher) Refresh(ctx context.Context) (*Access, bool) {
	access, err := r.source.read(ctx)
	if ctx.Err() != nil {
		return nil, false
	}
	_, before := r.Current()
	changed := r.recordResult(access, err)
	if _, after := r.Current(); after != before && r.onProblemChange != nil {
		r.onProblemChange()
	}
	if r.reads != nil {
		result := readUnchanged
		switch {
		case err != nil:
			result = readFailed
		case changed:
			result = readChanged
		}
		r.reads.WithLabelValues(result).Inc()
	}
	return access, changed
}

// Run reads the source until ctx ends, and calls changed with each other Access.
func (r *Refresher) Run(ctx context.Context, onChange func(*Access)) {
	retryDelay := initialRetryDelay
	for {
		if access, updated := r.Refresh(ctx); updated {
			onChange(access)
		}
		wait := r.source.interval
		if _, problem := r.Current(); problem != "" {
			wait = min(retryDelay, wait)
			retryDelay = min(2*retryDelay, r.source.interval)
		} else {
			retryDelay = initialRetryDelay
		}
		if !r.wait(ctx, jitter(wait)) {
			return
		}
	}
}

// take notes what was read; true: it is another Access.
func (r *Refresher) recordResult(access *Access, err error) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err != nil {
		if r.problem != err.Error() {
			r.log.Error("cannot load credentials", "error", err.Error(), "last_good", r.current != nil)
		}
		r.problem = err.Error()
		return false
	}
	if access == nil {
		return false
	}
	if r.problem != "" && r.current != nil {
		r.log.Info("credentials loaded after an earlier failure")
	}
	r.problem = ""
	if r.current != nil && r.current.Digest == access.Digest {
		return false
	}
	if r.current != nil {
		r.log.Info("credentials changed", "source", r.source.spec.String())
	}
	r.current = access
	for _, note := range access.Notes {
		r.log.Warn("part of the kubeconfig is ignored", "source", r.source.spec.String(), "detail", note)
	}
	return true
}

// leastPause is between two looks that somebody asked for.
const minRefreshInterval = time.Second

// wait returns after d, or when somebody asks for a look; false: ctx ended.
func (r *Refresher) wait(ctx context.Context, d time.Duration) bool {
	first, rest := min(minRefreshInterval, d), max(d-minRefreshInterval, 0)
	select {
	case <-ctx.Done():
		return false
	case <-time.After(first):
	}
	select {
	case <-ctx.Done():
		return false
	case <-r.refreshRequests:
		return true
	case <-time.After(rest):
		return true
	}
}

// Poke has the source looked at soon: the API server does not take the credentials any more.
func (r *Refresher) RequestRefresh() {
	wake.Up(r.refreshRequests)
}

// Current returns the last good Access, nil if there was none, and what is wrong now, "" if nothing is.
func (r *Refresher) Current() (*Access, string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.current, r.problem
}

// Load reads the credentials once.
func Load(ctx context.Context, spec Spec, opts Options) (*Access, error) {
	return New("", spec, opts).source.read(ctx)
}

// spread keeps accounts from reading at the same moment.
func jitter(d time.Duration) time.Duration {
	return d - d/8 + rand.N(d/4+1)
}
