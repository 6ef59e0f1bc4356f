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
	page = 1000
	// attempt bounds one look through a source.
	attempt = time.Minute
	// forgotten is when a look is no news any more, if bridges do not look there by their configuration.
	forgotten = 10 * time.Minute
	// maximumRefused bounds what is kept for people of accounts that could not be taken.
	maximumRefused = 200
	// actor is who the audit trail names.
	actor = "fairlead scan"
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
	Batch int
	Log   *slog.Logger
}

// Scanner looks for accounts. Its methods may be called from any goroutine.
type Scanner struct {
	o       Options
	wake    chan struct{}
	reports *reports

	mu sync.Mutex
	// refused are why accounts could not be taken, by source and name; missing is since when ours are missing from
	// listings.
	refused map[Source]map[string]refusal
	missing map[Source]map[string]time.Time
	// looked is when this bridge's last look began that saw all of a source; none: another bridge has looked since.
	looked map[Source]time.Time
	said   map[Source]string
}

// refusal is why an account could not be taken. origin is what it was like, if that is the reason; "": something
// passing is, and it is tried again.
type refusal struct{ origin, reason string }

// New makes a Scanner; Run makes it look.
func New(o Options) *Scanner {
	return &Scanner{
		o:       o,
		wake:    make(chan struct{}, 1),
		reports: newReports(),
		said:    map[Source]string{},
		looked:  map[Source]time.Time{},
		refused: map[Source]map[string]refusal{Stored: {}, Configured: {}},
		missing: map[Source]map[string]time.Time{Stored: {}, Configured: {}},
	}
}

// Run looks for accounts until ctx ends.
func (s *Scanner) Run(ctx context.Context) error {
	ticker := time.NewTicker(s.o.Interval)
	defer ticker.Stop()
	for {
		for _, source := range []Source{Stored, Configured} {
			s.look(ctx, source)
		}
		select {
		case <-ctx.Done():
			// The database may be what ends: another bridge then waits until the turn is over.
			end, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*time.Second)
			defer cancel()
			if err := s.o.Store.ReleaseScanLeases(end, s.o.Bridge); err != nil {
				s.o.Log.Debug("failed to release the account scan leases; they will expire", "error", err)
			}
			return nil
		case <-ticker.C:
		case <-s.wake:
		}
	}
}

// look looks through one source if it is this bridge's turn.
func (s *Scanner) look(parent context.Context, source Source) {
	ctx, cancel := context.WithTimeout(parent, attempt)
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
	before := s.said[source]
	s.said[source] = text
	s.mu.Unlock()
	if err != nil && text != before {
		s.o.Log.Warn("account scan failed; previously imported accounts are kept", "source", string(source),
			"error", err)
	}
}

// errNotNow says that there is nothing to look through at this bridge.
var errNotNow = errors.New("this bridge has no account sources to scan")

func (s *Scanner) scan(ctx context.Context, source Source) error {
	rows, complete := s.o.Dynamic.List()
	if !complete {
		return nil // it has just started
	}
	if !s.rules(rows).looks(source) {
		return nil
	}
	if source == Configured && s.reports.present() == nil {
		return nil // the plugin of another bridge may have told it
	}
	began, lasts := time.Now(), s.o.Interval+attempt
	turn, err := s.o.Store.AcquireScanLease(ctx, string(source), s.o.Bridge, lasts.Milliseconds())
	if err != nil {
		return err
	}
	taken := time.Now()
	if !turn {
		s.mu.Lock()
		s.refused[source] = map[string]refusal{} // for the other bridge to say
		delete(s.looked, source)
		s.mu.Unlock()
		return nil
	}
	listing, err := s.list(ctx, source)
	if errors.Is(err, errNotNow) {
		return nil
	}
	if err != nil {
		return errors.Join(err, s.publish(ctx, source, found{Problem: err.Error()}))
	}
	s.mu.Lock()
	if taken.Sub(s.looked[source]) > lasts {
		s.missing[source] = nil // what was missing then may have been there since
	}
	s.looked[source] = began
	s.mu.Unlock()
	if err := s.follow(ctx, source, listing); err != nil || !untold(listing, rows) {
		return err
	}
	// Among bridges in a Deployment of their own, plugins report to some only. One of those shall have the next turn.
	_, err = s.o.Store.AcquireScanLease(ctx, string(source), s.o.Bridge, 0)
	return err
}

// list reads a source to its end.
func (s *Scanner) list(ctx context.Context, source Source) ([]Seen, error) {
	var listing []Seen
	if source == Configured {
		report := s.reports.present()
		if report == nil {
			return nil, errNotNow
		}
		for _, name := range slices.Sorted(maps.Keys(report.Definitions)) {
			listing = append(listing, Seen{name, s.origin(name, configuredOrigin(report.Definitions[name]))})
		}
		return listing, nil
	}
	for after := ""; ; {
		part, err := s.o.Store.ClouddriverAccountVersions(ctx, after, page)
		if err != nil {
			return nil, err
		}
		for _, v := range part {
			listing = append(listing, Seen{v.Name, s.origin(v.Name, storedOrigin(v.ModifiedAt))})
		}
		if len(part) < page {
			return listing, nil
		}
		after = part[len(part)-1].Name
	}
}

// origin is that of an account whose definition may refer to credentials.
func (s *Scanner) origin(name, definition string) string {
	if c, told := s.reports.credentials(name); told {
		return short(definition) + readBy + c.digest()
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
func (s *Scanner) follow(ctx context.Context, source Source, listing []Seen) error {
	rows, complete := s.o.Dynamic.List()
	if !complete {
		return nil
	}
	ours := map[string]store.DynamicAccount{}
	for _, row := range rows {
		ours[row.Name] = row
	}
	listing, waiting, err := s.withoutReplaced(ctx, source, listing, ours)
	if err != nil {
		return err
	}
	rules := s.rules(rows)
	work := Plan(source, rules, listing, ours, s.origins(source), s.o.Batch)
	result := found{Seen: len(listing) + waiting, Matching: work.Matching + waiting, Waiting: work.Waiting + waiting}
	for _, seen := range work.Take {
		refused, err := s.take(ctx, source, seen.Name, sourceScan)
		switch {
		case errors.Is(err, dynamic.ErrInvalidState):
			result.Waiting++ // it is still being deleted
		case err != nil:
			return err
		case refused == "":
			result.Taken++
		}
	}
	deleted, err := s.leave(ctx, source, work.Missing, len(listing)+waiting)
	if err != nil {
		return err
	}
	result.Deleted = deleted
	s.keepRefusals(source, rules, listing)
	result.Refused = s.refusals(source)
	return s.publish(ctx, source, result)
}

// withoutReplaced leaves out accounts that the Armory Scale Agent has and that are to be looked for: they come by a
// wave (package wave), which can be taken back.
func (s *Scanner) withoutReplaced(ctx context.Context, source Source, listing []Seen,
	ours map[string]store.DynamicAccount) (rest []Seen, waiting int, err error) {
	names, err := s.o.Store.ArmoryNames(ctx)
	if err != nil || len(names) == 0 {
		return listing, 0, err
	}
	replaced := make(map[string]bool, len(names))
	for _, name := range names {
		replaced[name] = true
	}
	for _, seen := range listing {
		if _, here := ours[seen.Name]; replaced[seen.Name] && !here && s.o.Rules.covers(source, seen.Name) {
			waiting++
			continue
		}
		rest = append(rest, seen)
	}
	return rest, waiting, nil
}

func (s *Scanner) origins(source Source) map[string]string {
	s.mu.Lock()
	defer s.mu.Unlock()
	origins := map[string]string{}
	for name, r := range s.refused[source] {
		origins[name] = r.origin
	}
	return origins
}

// keepRefusals forgets what was said of accounts that are gone, or not looked for any more.
func (s *Scanner) keepRefusals(source Source, rules Rules, listing []Seen) {
	there := map[string]bool{}
	for _, seen := range listing {
		there[seen.Name] = rules.covers(source, seen.Name)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.refused[source], func(name string, _ refusal) bool { return !there[name] })
}

func (s *Scanner) refusals(source Source) []Refused {
	s.mu.Lock()
	defer s.mu.Unlock()
	var list []Refused
	for _, name := range slices.Sorted(maps.Keys(s.refused[source])) {
		if len(list) == maximumRefused {
			break
		}
		list = append(list, Refused{name, s.refused[source][name].reason})
	}
	return list
}
