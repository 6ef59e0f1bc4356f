// Package fiat triggers a role sync in Spinnaker's Fiat when accounts are added or removed, or their permissions
// change. Otherwise Fiat reads the accounts from Clouddriver only every ten minutes, and denies access to a new account
// until then.
//
// Each sync makes Fiat reload everything. Therefore only one bridge triggers it, and only for changes that are visible
// to Fiat. A change causes a bounded number of syncs, and the pause after a sync is at least as long as the sync.
// Syncs that only add accounts take a tenth of the time, after a short burst. That limit never delays another change.
//
// Fiat also accepts a list of roles, which this package does not use. Such a sync still reloads every account and
// application, skips administrators without these roles, and fails with 503 if no user has one. It saves little,
// because the accounts of a fleet share their roles, and nothing if Fiat's synchronization lock is enabled.
//
// A change causes a sync after 5 seconds, and another after a minute in case Clouddriver was slow. So does the start of
// a bridge, and a Clouddriver that connects without the current accounts. A failed sync is retried at most twice. The
// limit for added accounts uses the shorter of the last two syncs, so a single slow sync does not extend the wait.
//
// A bridge that cannot reach Fiat delegates its sync to a plugin, which has Clouddriver's certificates. The request
// passes through the database, because the leading bridge may have no plugin. An empty fiat.url disables both routes.
package fiat

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/netproxy"
)

// A snapshot reads all accounts. The next one waits snapshotPauseFactor times as long as it took, up to
// maxSnapshotPause, so that a burst of changes in a large fleet shares snapshots.
const snapshotPauseFactor, maxSnapshotPause = 50, time.Second

// Accounts is the part of accounts.Registry that a Syncer uses.
type Accounts interface {
	List() (all []accounts.Account, revision string, complete bool)
	Changed() <-chan struct{}
}

// Options configures a Syncer.
type Options struct {
	// URL is Fiat's base URL, such as "http://spin-fiat:7003".
	URL string
	// BridgeName is the name of this bridge. ListBridges returns all bridges, including those that have stopped.
	BridgeName  string
	ListBridges func(context.Context) ([]store.Bridge, error)
	Accounts    Accounts
	// MayReplaceBuiltIn reports whether an account may have taken the name of a built-in account. It must not block.
	MayReplaceBuiltIn func(name string) bool
	// OutdatedPlugins receives a value when a plugin with an outdated account list connects to this bridge. Fiat may
	// have read that list.
	OutdatedPlugins <-chan struct{}
	// Delegations, if set, passes a sync to a plugin when the bridge cannot read from Fiat at URL.
	Delegations Delegations
	Log         *slog.Logger
}

// Syncer triggers a role sync in Fiat when accounts or their permissions change.
type Syncer struct {
	opts   Options
	client *http.Client

	// Only Run uses the remaining fields.
	schedule schedule
	// failing is set after a failure was logged, until the next success or until the change is given up.
	failing bool
	// failedLookups counts the consecutive attempts in which Fiat's host name did not exist.
	failedLookups int
}

// New returns a Syncer.
func New(opts Options) *Syncer {
	opts.URL = strings.TrimSuffix(opts.URL, "/")
	// Fiat responds only after it has resolved all users, which can take minutes. Waiting for the response prevents
	// overlapping syncs.
	return &Syncer{opts: opts, client: newClient(periodicSyncInterval)}
}

func newClient(timeout time.Duration) *http.Client {
	// Disable keep-alives, because requests are rare and nothing would close the idle connections.
	transport := netproxy.FromEnvironment(os.Getenv).Transport(&http.Transport{DisableKeepAlives: true})
	return &http.Client{Transport: transport, Timeout: timeout}
}

// Run triggers syncs whenever accounts change, until ctx is done. The initial list of accounts counts as a change,
// because the previous process may have stopped before its last sync.
func (s *Syncer) Run(ctx context.Context) error {
	var previous snapshot
	for {
		changed, startedAt := s.opts.Accounts.Changed(), time.Now()
		var due <-chan time.Time
		if current, complete := s.takeSnapshot(); complete {
			switch {
			case previous == nil || current.mayRevokeAccess(previous):
				s.schedule.recordUrgentChange(time.Now())
			case len(current) > len(previous):
				s.schedule.recordChange(time.Now())
			}
			previous = current
			if s.schedule.pending {
				due = time.After(time.Until(s.schedule.nextAttempt()))
			}
		}
		nextSnapshotAt := time.Now().Add(min(snapshotPauseFactor*time.Since(startedAt), maxSnapshotPause))
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
			_ = backoff.Sleep(ctx, time.Until(nextSnapshotAt)) // The next iteration notices a cancellation.
		case <-s.opts.OutdatedPlugins:
			s.schedule.recordLocalChange(time.Now())
		case <-due:
			s.syncIfResponsible(ctx)
		}
	}
}

// syncIfResponsible triggers a sync if this bridge is the leader or the only one that has seen the change. It records
// the result in the schedule.
func (s *Syncer) syncIfResponsible(ctx context.Context) {
	leader, err := s.isLeader(ctx)
	if err != nil {
		s.schedule.recordUnreachable(time.Now())
		s.logFailure(ctx, err)
		return
	}
	if !leader && s.schedule.localChangedAt.IsZero() {
		s.schedule.recordNotLeader(time.Now())
		return
	}
	start := time.Now()
	err = s.runSync(ctx)
	end := time.Now()
	if isHostNotFound(err) {
		s.recordHostNotFound(end)
		return
	}
	s.failedLookups = 0
	switch {
	case err == nil:
		s.schedule.recordSuccess(start, end)
		s.failing = false
		s.opts.Log.Info("synced Fiat roles after account changes", "fiat", s.opts.URL, "duration", end.Sub(start))
	case isDialError(err) || errors.Is(err, errNotAcquired):
		s.schedule.recordUnreachable(end)
		s.logFailure(ctx, err)
	default:
		s.schedule.recordFailure(start, end)
		s.logFailure(ctx, err)
	}
}

// logFailure logs the first and the last of consecutive failures. It ignores failures during shutdown.
func (s *Syncer) logFailure(ctx context.Context, err error) {
	switch {
	case ctx.Err() != nil:
	case !s.schedule.pending:
		s.opts.Log.Warn("failed to sync Fiat roles; giving up, so account changes take effect with Fiat's "+
			"next periodic sync", "fiat", s.opts.URL, "error", err.Error())
	case !s.failing:
		s.opts.Log.Warn("failed to sync Fiat roles; will retry", "fiat", s.opts.URL, "error", err.Error())
	}
	s.failing = s.schedule.pending
}

// recordHostNotFound gives up after a few attempts, because installations configure a Fiat URL even if Fiat is not
// deployed. If Fiat is deployed later, it reads all accounts at startup.
func (s *Syncer) recordHostNotFound(now time.Time) {
	if s.failedLookups++; s.failedLookups < maxDNSLookupAttempts {
		s.schedule.recordUnreachable(now)
		return
	}
	if s.failedLookups == maxDNSLookupAttempts {
		s.opts.Log.Info("Fiat not found; skipping role sync", "fiat", s.opts.URL)
	}
	s.schedule.cancel()
}

// maxDNSLookupAttempts is the number of failed DNS lookups after which Fiat is considered not deployed.
const maxDNSLookupAttempts = 3

// isHostNotFound reports whether err is a DNS error for a host that does not exist.
func isHostNotFound(err error) bool {
	var dnsErr *net.DNSError
	return errors.As(err, &dnsErr) && dnsErr.IsNotFound
}

// isDialError reports whether err occurred before a connection was established.
func isDialError(err error) bool {
	var opErr *net.OpError
	return errors.As(err, &opErr) && opErr.Op == "dial"
}

// isLeader reports whether this bridge is the oldest running bridge. That bridge has seen all changes.
func (s *Syncer) isLeader(ctx context.Context) (bool, error) {
	bridges, err := s.opts.ListBridges(ctx)
	if err != nil {
		return false, err
	}
	slices.SortFunc(bridges, func(a, b store.Bridge) int {
		return cmp.Or(cmp.Compare(a.StartedAt, b.StartedAt), cmp.Compare(a.Name, b.Name))
	})
	for _, b := range bridges {
		if b.Name == s.opts.BridgeName {
			break
		}
		if b.IsAlive() {
			return false, nil
		}
	}
	return true, nil
}

// requestSync starts a full sync and waits until Fiat has finished it.
func (s *Syncer) requestSync(ctx context.Context) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, s.opts.URL+"/roles/sync", http.NoBody)
	if err != nil {
		return err
	}
	response, err := s.client.Do(request)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()
	body, _ := io.ReadAll(io.LimitReader(response.Body, 1<<10))
	if response.StatusCode/100 != 2 {
		return fmt.Errorf("POST %s/roles/sync: %s: %s", s.opts.URL, response.Status,
			strings.Join(strings.Fields(string(body)), " "))
	}
	return nil
}
