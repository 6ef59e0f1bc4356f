package scan

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/accounts/dynamic"
	"github.com/fairlead/fairlead/bridge/internal/store"
)

const (
	// page is how many stored accounts are listed at once, by name and time alone.
	pageSize = 1000
	// attempt bounds one look through a source.
	scanTimeout = time.Minute
	// forgotten is when a look is no news any more, if bridges do not look there by their configuration.
	staleResultTTL = 10 * time.Minute
	// maximumRefused bounds what is kept for people of accounts that could not be taken.
	maxReportedRejections = 200
	// actor is who the audit trail names.
	auditActor = "fairlead scan"
)

// Options are what a Scanner is made of.
type Options struct {
	Store   *store.Store
	Dynamic *dynamic.Service
	// Released are the accounts that were handed back to Clouddriver's polling, and since when (accounts.Registry).
	Released func() map[string]time.Time
	// Bridge is this bridge's name.
	Bridge string
	Rules  Rules
	// Intercept: changes that Clouddriver's users make of stored accounts are taken at once.
	Intercept bool
	// Servers are the API servers that kubeconfigs may name, as for dynamic.Parse.
	Servers  []string
	Interval time.Duration
	// Batch is how many new accounts are taken at a time.
	BatchSize int
	Log       *slog.Logger
}

// Scanner looks for accounts. Its methods may be called from any goroutine.
type Scanner struct {
	opts    Options
	wakeup  chan struct{}
	reports *reportTracker

	mu sync.Mutex
	// refused are why accounts could not be taken, by source and name; missing is since when ours are missing from
	// listings.
	rejected     map[Source]map[string]rejection
	missingSince map[Source]map[string]time.Time
	// looked is when this bridge's last look began that saw all of a source; none: another bridge has looked since.
	lastScanStart map[Source]time.Time
	lastError     map[Source]string
}

// refusal is why an account could not be taken. origin is what it was like, if that is the reason; "": something
// passing is, and it is tried again.
type rejection struct{ origin, reason string }

// New makes a Scanner; Run makes it look.
func New(opts Options) *Scanner {
	return &Scanner{
		opts:          opts,
		wakeup:        make(chan struct{}, 1),
		reports:       newReportTracker(),
		lastError:     map[Source]string{},
		lastScanStart: map[Source]time.Time{},
		rejected:      map[Source]map[string]rejection{Stored: {}, Configured: {}},
		missingSince:  map[Source]map[string]time.Time{Stored: {}, Configured: {}},
	}
}

// Run looks for accounts until ctx ends.
func (s *Scanner) Run(ctx context.Context) error {
	ticker := time.NewTicker(s.opts.Interval)
	defer ticker.Stop()
	for {
		for _, source := range []Source{Stored, Configured} {
			s.scanAndLog(ctx, source)
		}
		select {
		case <-ctx.Done():
			// The database may be what ends: another bridge then waits until the turn is over.
			releaseCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*time.Second)
			defer cancel()
			if err := s.opts.Store.ReleaseScanLeases(releaseCtx, s.opts.Bridge); err != nil {
				s.opts.Log.Debug("failed to release the account scan leases; they will expire", "error", err)
			}
			return nil
		case <-ticker.C:
		case <-s.wakeup:
		}
	}
}

// look looks through one source if it is this bridge's turn.
func (s *Scanner) scanAndLog(parent context.Context, source Source) {
	ctx, cancel := context.WithTimeout(parent, scanTimeout)
	defer cancel()
	err := s.scan(ctx, source)
	if parent.Err() != nil {
		return
	}
	text := ""
	if err != nil {
		text = err.Error()
	}
	s.mu.Lock()
	previous := s.lastError[source]
	s.lastError[source] = text
	s.mu.Unlock()
	if err != nil && text != previous {
		s.opts.Log.Warn("account scan failed; previously imported accounts are kept", "source", string(source),
			"error", err)
	}
}

// errNotNow says that there is nothing to look through at this bridge.
var errNoReport = errors.New("this bridge has no account sources to scan")

func (s *Scanner) scan(ctx context.Context, source Source) error {
	rows, complete := s.opts.Dynamic.List()
	if !complete {
		return nil // it has just started
	}
	if !s.effectiveRules(rows).shouldScan(source) {
		return nil
	}
	if source == Configured && s.reports.current() == nil {
		return nil // the plugin of another bridge may have told it
	}
	startedAt, leaseDuration := time.Now(), s.opts.Interval+scanTimeout
	acquired, err := s.opts.Store.AcquireScanLease(ctx, string(source), s.opts.Bridge, leaseDuration.Milliseconds())
	if err != nil {
		return err
	}
	acquiredAt := time.Now()
	if !acquired {
		s.mu.Lock()
		s.rejected[source] = map[string]rejection{} // for the other bridge to say
		delete(s.lastScanStart, source)
		s.mu.Unlock()
		return nil
	}
	listing, err := s.listSource(ctx, source)
	if errors.Is(err, errNoReport) {
		return nil
	}
	if err != nil {
		return errors.Join(err, s.storeSummary(ctx, source, summary{Problem: err.Error()}))
	}
	s.mu.Lock()
	if acquiredAt.Sub(s.lastScanStart[source]) > leaseDuration {
		s.missingSince[source] = nil // what was missing then may have been there since
	}
	s.lastScanStart[source] = startedAt
	s.mu.Unlock()
	if err := s.syncListing(ctx, source, listing); err != nil || !hasUnreportedCredentials(listing, rows) {
		return err
	}
	// Among bridges in a Deployment of their own, plugins report to some only. One of those shall have the next turn.
	_, err = s.opts.Store.AcquireScanLease(ctx, string(source), s.opts.Bridge, 0)
	return err
}

// list reads a source to its end.
func (s *Scanner) listSource(ctx context.Context, source Source) ([]ListedAccount, error) {
	var listing []ListedAccount
	if source == Configured {
		report := s.reports.current()
		if report == nil {
			return nil, errNoReport
		}
		for _, name := range slices.Sorted(maps.Keys(report.Definitions)) {
			listing = append(listing, ListedAccount{name, s.originWithCredentials(name,
				configuredOrigin(report.Definitions[name]))})
		}
		return listing, nil
	}
	for after := ""; ; {
		page, err := s.opts.Store.ClouddriverAccountVersions(ctx, after, pageSize)
		if err != nil {
			return nil, err
		}
		for _, v := range page {
			listing = append(listing, ListedAccount{v.Name, s.originWithCredentials(v.Name,
				storedOrigin(v.ModifiedAt))})
		}
		if len(page) < pageSize {
			return listing, nil
		}
		after = page[len(page)-1].Name
	}
}

// origin is that of an account whose definition may refer to credentials.
func (s *Scanner) originWithCredentials(name, definition string) string {
	if c, ok := s.reports.credentials(name); ok {
		return shortenOrigin(definition) + digestSeparator + c.digest()
	}
	return definition
}

func storedOrigin(modified int64) string {
	return string(Stored) + ":" + strconv.FormatInt(modified, 10)
}

func configuredOrigin(definition []byte) string {
	sum := sha256.Sum256(definition)
	return string(Configured) + ":" + hex.EncodeToString(sum[:])
}

// follow takes what a complete listing has, and deletes what has vanished from it.
func (s *Scanner) syncListing(ctx context.Context, source Source, listing []ListedAccount) error {
	rows, complete := s.opts.Dynamic.List()
	if !complete {
		return nil
	}
	existing := map[string]store.DynamicAccount{}
	for _, row := range rows {
		existing[row.Name] = row
	}
	listing, waiting, err := s.excludeArmoryAccounts(ctx, source, listing, existing)
	if err != nil {
		return err
	}
	rules := s.effectiveRules(rows)
	plan := Plan(source, rules, listing, existing, s.rejectedOrigins(source), s.opts.BatchSize)
	result := summary{Seen: len(listing) + waiting, Matching: plan.Matching + waiting, Waiting: plan.Waiting + waiting}
	for _, entry := range plan.Import {
		reason, err := s.importAccount(ctx, source, entry.Name, sourceScan)
		switch {
		case errors.Is(err, dynamic.ErrInvalidState):
			result.Waiting++ // it is still being deleted
		case err != nil:
			return err
		case reason == "":
			result.Taken++
		}
	}
	deleted, err := s.deleteMissing(ctx, source, plan.Missing, len(listing)+waiting)
	if err != nil {
		return err
	}
	result.Deleted = deleted
	s.pruneRejections(source, rules, listing)
	result.Refused = s.rejectedAccounts(source)
	return s.storeSummary(ctx, source, result)
}

// withoutReplaced leaves out accounts that the Armory Scale Agent has and that are to be looked for: they come by a
// wave (package wave), which can be taken back.
func (s *Scanner) excludeArmoryAccounts(ctx context.Context, source Source, listing []ListedAccount,
	existing map[string]store.DynamicAccount) (remaining []ListedAccount, waiting int, err error) {
	names, err := s.opts.Store.ArmoryNames(ctx)
	if err != nil || len(names) == 0 {
		return listing, 0, err
	}
	inArmory := make(map[string]bool, len(names))
	for _, name := range names {
		inArmory[name] = true
	}
	for _, entry := range listing {
		if _, exists := existing[entry.Name]; inArmory[entry.Name] && !exists &&
			s.opts.Rules.matches(source, entry.Name) {
			waiting++
			continue
		}
		remaining = append(remaining, entry)
	}
	return remaining, waiting, nil
}

func (s *Scanner) rejectedOrigins(source Source) map[string]string {
	s.mu.Lock()
	defer s.mu.Unlock()
	origins := map[string]string{}
	for name, r := range s.rejected[source] {
		origins[name] = r.origin
	}
	return origins
}

// keepRefusals forgets what was said of accounts that are gone, or not looked for any more.
func (s *Scanner) pruneRejections(source Source, rules Rules, listing []ListedAccount) {
	selected := map[string]bool{}
	for _, entry := range listing {
		selected[entry.Name] = rules.matches(source, entry.Name)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.rejected[source], func(name string, _ rejection) bool { return !selected[name] })
}

func (s *Scanner) rejectedAccounts(source Source) []RejectedAccount {
	s.mu.Lock()
	defer s.mu.Unlock()
	var list []RejectedAccount
	for _, name := range slices.Sorted(maps.Keys(s.rejected[source])) {
		if len(list) == maxReportedRejections {
			break
		}
		list = append(list, RejectedAccount{name, s.rejected[source][name].reason})
	}
	return list
}
