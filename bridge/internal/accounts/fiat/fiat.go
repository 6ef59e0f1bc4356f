// Package fiat tells Spinnaker's Fiat that accounts came, left or got other permissions. Fiat asks Clouddriver for its
// accounts every ten minutes by itself; until then it denies everybody a new one.
//
// Fiat reads everything anew at each call. So it is called for what it would see only, by one of the bridges, after
// changes have settled, and not more often than once in half a minute.
package fiat

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/accounts"
	"github.com/fairlead/fairlead/bridge/internal/store"
)

// Accounts is where accounts are known (accounts.Registry).
type Accounts interface {
	List() (all []accounts.Account, revision string, complete bool)
	Changed() <-chan struct{}
}

// Options is what a Syncer is made of.
type Options struct {
	// URL is Fiat's: "http://spin-fiat:7003".
	URL string
	// Bridge is this one's name; Bridges are those that there are.
	Bridge   string
	Bridges  func(context.Context) ([]store.Bridge, error)
	Accounts Accounts
	Log      *slog.Logger
	// Settle is how long a change waits: for others, and for Clouddriver to have it. Interval is the least time between
	// two calls. Retry is the pause after a failure. 0: the usual ones.
	DebounceDelay, MinInterval, RetryDelay time.Duration
}

// Syncer keeps Fiat up to date.
type Syncer struct {
	opts   Options
	client *http.Client
}

// New returns a syncer.
func New(opts Options) *Syncer {
	for _, d := range []struct {
		value    *time.Duration
		fallback time.Duration
	}{{&opts.DebounceDelay, 5 * time.Second}, {&opts.MinInterval, 30 * time.Second},
		{&opts.RetryDelay, 15 * time.Second}} {
		if *d.value == 0 {
			*d.value = d.fallback
		}
	}
	opts.URL = strings.TrimSuffix(opts.URL, "/")
	// A sync of thousands of users takes Fiat a while.
	return &Syncer{opts: opts, client: &http.Client{Timeout: time.Minute}}
}

// Run calls Fiat when accounts have changed, until ctx ends. What there is at the start is nothing new to it.
func (s *Syncer) Run(ctx context.Context) error {
	baseline, hasBaseline := "", false
	// left is what another bridge was left to tell. It may have died before it did: that is looked at once more.
	delegated := ""
	failing, failedLookups := false, 0
	for {
		changed := s.opts.Accounts.Changed()
		current, complete := s.permissionsSnapshot()
		switch {
		case !complete || hasBaseline && current == baseline:
			if !waitOrTimeout(ctx, changed, 0) {
				return nil
			}
			continue
		case !hasBaseline:
			baseline, hasBaseline = current, true
			continue
		}
		if !waitOrTimeout(ctx, nil, s.opts.DebounceDelay) {
			return nil
		}
		if current, complete = s.permissionsSnapshot(); !complete {
			continue
		}
		synced, err := s.syncIfLeader(ctx)
		if ctx.Err() != nil {
			return nil //nolint:nilerr // what fails at the end is nobody's concern
		}
		if isHostNotFound(err) {
			// Installs name Fiat whether there is one or not. What it has not heard of it reads when it comes.
			if failedLookups++; failedLookups < maxLookupAttempts {
				if !waitOrTimeout(ctx, nil, s.opts.RetryDelay) {
					return nil
				}
				continue
			}
			if failedLookups == maxLookupAttempts {
				s.opts.Log.Info("Fiat not found; skipping role sync", "fiat", s.opts.URL)
			}
			baseline, delegated = current, ""
			continue
		}
		failedLookups = 0
		if err != nil {
			if !failing {
				s.opts.Log.Warn("failed to sync Fiat roles; will retry", "fiat", s.opts.URL,
					"error", err.Error())
			}
			failing = true
			if !waitOrTimeout(ctx, nil, s.opts.RetryDelay) {
				return nil
			}
			continue
		}
		if synced || delegated == current {
			baseline, delegated = current, ""
		} else {
			delegated = current
		}
		failing = false
		if !waitOrTimeout(ctx, nil, s.opts.MinInterval) {
			return nil
		}
	}
}

// attempts are how often a host that nobody knows is looked for before there is no Fiat.
const maxLookupAttempts = 3

// nobody tells whether a call failed because there is no host of that name.
func isHostNotFound(err error) bool {
	var dnsErr *net.DNSError
	return errors.As(err, &dnsErr) && dnsErr.IsNotFound
}

// wait waits for c, or for d if that is not 0; false: ctx ended.
func waitOrTimeout(ctx context.Context, c <-chan struct{}, d time.Duration) bool {
	var timer <-chan time.Time
	if d > 0 {
		timer = time.After(d)
	}
	select {
	case <-ctx.Done():
		return false
	case <-c:
	case <-timer:
	}
	return true
}

// seen is what Fiat sees of the accounts.
func (s *Syncer) permissionsSnapshot() (text string, complete bool) {
	all, _, complete := s.opts.Accounts.List()
	var b strings.Builder
	for _, a := range all {
		_, _ = fmt.Fprintf(&b, "%q", a.Declared.GetName())
		permissions := a.Declared.GetPermissions()
		for _, name := range slices.Sorted(maps.Keys(permissions)) {
			_, _ = fmt.Fprintf(&b, " %s=%q", name, permissions[name].GetRoles())
		}
		_, _ = fmt.Fprintf(&b, " %q\n", a.Declared.GetRequiredGroupMembership())
	}
	return b.String(), complete
}

// sync has Fiat read everything anew, if this is the bridge to do so: of those that live, the one that started first,
// which has seen all changes.
func (s *Syncer) syncIfLeader(ctx context.Context) (synced bool, err error) {
	bridges, err := s.opts.Bridges(ctx)
	if err != nil {
		return false, err
	}
	slices.SortFunc(bridges, func(a, b store.Bridge) int {
		return cmp.Or(cmp.Compare(a.Started, b.Started), cmp.Compare(a.Name, b.Name))
	})
	for _, b := range bridges {
		if b.Name == s.opts.Bridge {
			break
		}
		if b.Alive() {
			return false, nil
		}
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, s.opts.URL+"/roles/sync", http.NoBody)
	if err != nil {
		return false, err
	}
	response, err := s.client.Do(request)
	if err != nil {
		return false, err
	}
	defer func() { _ = response.Body.Close() }()
	body, _ := io.ReadAll(io.LimitReader(response.Body, 1<<10))
	if response.StatusCode/100 != 2 {
		return false, fmt.Errorf("POST %s/roles/sync: %s: %s", s.opts.URL, response.Status,
			strings.Join(strings.Fields(string(body)), " "))
	}
	s.opts.Log.Info("synced Fiat roles after account changes", "fiat", s.opts.URL)
	return true, nil
}
