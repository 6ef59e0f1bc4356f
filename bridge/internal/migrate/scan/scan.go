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

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/dynamic"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

const (
	// pageSize is the number of stored accounts that one query lists.
	pageSize = 1000
	// scanTimeout limits one scan of a source.
	scanTimeout = time.Minute
	// staleResultTTL is how long the last result is still shown for a source that is no longer configured.
	staleResultTTL = 10 * time.Minute
	// maxReportedRejections limits the rejected accounts that are listed in a scan result.
	maxReportedRejections = 200
	// auditActor is the actor in the audit log for changes by a scan.
	auditActor = "fairlead scan"
)

// Options configures a Scanner.
type Options struct {
	Store           *store.Store
	DynamicAccounts *dynamic.Service
	// ReturnedAccounts returns the accounts that were returned to Clouddriver's built-in provider, and the time of
	// each return.
	ReturnedAccounts func() map[string]time.Time
	// BridgeName is this bridge's name.
	BridgeName string
	Rules      Rules
	// InterceptChanges imports changes to stored accounts immediately, instead of at the next scan.
	InterceptChanges bool
	// AllowedServers lists the API servers that kubeconfigs may use. See dynamic.Parse.
	AllowedServers []string
	Interval       time.Duration
	// BatchSize is the maximum number of new accounts that one scan imports.
	BatchSize int
	Log       *slog.Logger
}

// Scanner imports Clouddriver's accounts and keeps them in sync. It is safe for concurrent use.
type Scanner struct {
	opts          Options
	wakeup        chan struct{}
	pluginReports *pluginReportTracker

	mu sync.Mutex
	// rejectedImports holds the failed imports, by source and account name. missingSince records when each imported
	// account was first missing from a listing.
	rejectedImports map[Source]map[string]importRejection
	missingSince    map[Source]map[string]time.Time
	// lastScanStart is when this bridge's last complete scan of each source started. The entry is deleted when another
	// bridge holds the lease.
	lastScanStart map[Source]time.Time
	lastError     map[Source]string
}

// importRejection records why an account could not be imported. If the definition caused the failure, origin identifies
// that version of the definition. For a transient failure, origin is "", and the import is retried.
type importRejection struct {
	origin, reason string
	code           reasoncode.Code
}

// New returns a Scanner. Run starts the scans.
func New(opts Options) *Scanner {
	return &Scanner{
		opts:            opts,
		wakeup:          make(chan struct{}, 1),
		pluginReports:   newPluginReportTracker(),
		lastError:       map[Source]string{},
		lastScanStart:   map[Source]time.Time{},
		rejectedImports: map[Source]map[string]importRejection{StoredSource: {}, ConfiguredSource: {}},
		missingSince:    map[Source]map[string]time.Time{StoredSource: {}, ConfiguredSource: {}},
	}
}

// Run scans both sources periodically until ctx is done.
func (s *Scanner) Run(ctx context.Context) error {
	ticker := time.NewTicker(s.opts.Interval)
	defer ticker.Stop()
	for {
		for _, source := range []Source{StoredSource, ConfiguredSource} {
			s.scanAndLog(ctx, source)
		}
		select {
		case <-ctx.Done():
			// Release the leases. If that fails because the database is also shutting down, other bridges wait for the
			// leases to expire.
			releaseCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*time.Second)
			defer cancel()
			if err := s.opts.Store.ReleaseScanLeases(releaseCtx, s.opts.BridgeName); err != nil {
				s.opts.Log.Debug("failed to release the account scan leases; they will expire", "error", err)
			}
			return nil
		case <-ticker.C:
		case <-s.wakeup:
		}
	}
}

// scanAndLog scans one source if this bridge gets the lease, and logs the error if it is new.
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

// errNoAccountSources means that this bridge has no current list of configured accounts from a plugin.
var errNoAccountSources = errors.New("this bridge has no account sources to scan")

func (s *Scanner) scan(ctx context.Context, source Source) error {
	rows, complete := s.opts.DynamicAccounts.List()
	if !complete {
		return nil // The bridge has just started and has not loaded the dynamic accounts yet.
	}
	if !s.effectiveRules(rows).shouldScan(source) {
		return nil
	}
	if source == ConfiguredSource && s.pluginReports.currentReport() == nil {
		return nil // The plugin may be reporting to another bridge.
	}
	startedAt, leaseDuration := time.Now(), s.opts.Interval+scanTimeout
	acquired, err := s.opts.Store.AcquireScanLease(ctx, string(source), s.opts.BridgeName, leaseDuration.Milliseconds())
	if err != nil {
		return err
	}
	acquiredAt := time.Now()
	if !acquired {
		s.mu.Lock()
		// The bridge that holds the lease reports the rejected imports.
		s.rejectedImports[source] = map[string]importRejection{}
		delete(s.lastScanStart, source)
		s.mu.Unlock()
		return nil
	}
	listing, err := s.listSource(ctx, source)
	if errors.Is(err, errNoAccountSources) {
		return nil
	}
	if err != nil {
		return errors.Join(err, s.storeSummary(ctx, source,
			summary{Problem: err.Error(), ProblemCode: reasoncode.ListFailed}))
	}
	s.mu.Lock()
	if acquiredAt.Sub(s.lastScanStart[source]) > leaseDuration {
		// Restart the grace periods: an account may have reappeared while this bridge was not scanning.
		s.missingSince[source] = nil
	}
	s.lastScanStart[source] = startedAt
	s.mu.Unlock()
	if err := s.syncListing(ctx, source, listing); err != nil || !hasUnreportedCredentials(listing, rows) {
		return err
	}
	// The plugin has not sent the credentials of some accounts to this bridge. With standalone bridges, a plugin sends
	// them to only some of the bridges. Give up the lease, so that a bridge that has the credentials can scan next.
	_, err = s.opts.Store.AcquireScanLease(ctx, string(source), s.opts.BridgeName, 0)
	return err
}

// listSource returns the name and origin of every account in a source.
func (s *Scanner) listSource(ctx context.Context, source Source) ([]ListedAccount, error) {
	var listing []ListedAccount
	if source == ConfiguredSource {
		report := s.pluginReports.currentReport()
		if report == nil {
			return nil, errNoAccountSources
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

// originWithCredentials returns the origin of a definition, extended by the digest of the account's reported
// credentials if there are any.
func (s *Scanner) originWithCredentials(name, definition string) string {
	if c, ok := s.pluginReports.credentials(name); ok {
		return shortenOrigin(definition) + digestSeparator + c.digest()
	}
	return definition
}

func storedOrigin(modified int64) string {
	return string(StoredSource) + ":" + strconv.FormatInt(modified, 10)
}

func configuredOrigin(definition []byte) string {
	sum := sha256.Sum256(definition)
	return string(ConfiguredSource) + ":" + hex.EncodeToString(sum[:])
}

// syncListing imports the accounts in a complete listing, and deletes the accounts that have disappeared from it.
func (s *Scanner) syncListing(ctx context.Context, source Source, listing []ListedAccount) error {
	rows, complete := s.opts.DynamicAccounts.List()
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
	result := summary{Seen: len(listing) + waiting, Matching: plan.MatchingCount + waiting,
		Waiting: plan.DeferredCount + waiting}
	for _, entry := range plan.AccountsToImport {
		reason, err := s.importAccount(ctx, source, entry.Name, sourceScan)
		switch {
		case errors.Is(err, dynamic.ErrInvalidState):
			result.Waiting++ // The account is still being deleted.
		case err != nil:
			return err
		case reason == "":
			result.Taken++
		}
	}
	deleted, err := s.deleteMissingAccounts(ctx, source, plan.MissingAccounts, len(listing)+waiting)
	if err != nil {
		return err
	}
	result.Deleted = deleted
	s.pruneRejections(source, rules, listing)
	result.Refused = s.rejectedAccounts(source)
	return s.storeSummary(ctx, source, result)
}

// excludeArmoryAccounts filters a listing. It drops each account that matches the rules, is not imported yet, and also
// exists in the Armory Scale Agent. A migration wave handles these accounts instead, because a wave can be rolled back.
func (s *Scanner) excludeArmoryAccounts(ctx context.Context, source Source, listing []ListedAccount,
	existing map[string]store.DynamicAccount) (remaining []ListedAccount, waiting int, err error) {
	names, err := s.opts.Store.ArmoryAccountNames(ctx)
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
	for name, r := range s.rejectedImports[source] {
		origins[name] = r.origin
	}
	return origins
}

// pruneRejections drops the rejections of accounts that no longer exist or no longer match the rules.
func (s *Scanner) pruneRejections(source Source, rules Rules, listing []ListedAccount) {
	selected := map[string]bool{}
	for _, entry := range listing {
		selected[entry.Name] = rules.matches(source, entry.Name)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.rejectedImports[source], func(name string, _ importRejection) bool { return !selected[name] })
}

func (s *Scanner) rejectedAccounts(source Source) []RejectedAccount {
	s.mu.Lock()
	defer s.mu.Unlock()
	var list []RejectedAccount
	for _, name := range slices.Sorted(maps.Keys(s.rejectedImports[source])) {
		if len(list) == maxReportedRejections {
			break
		}
		r := s.rejectedImports[source][name]
		list = append(list, RejectedAccount{name, r.reason, r.code})
	}
	return list
}
