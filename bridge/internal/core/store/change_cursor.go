package store

import (
	"context"
	"errors"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"
)

// This file decides when a reader can rely on the change log, and when it must compare everything.

const (
	// fullComparisonInterval bounds how long a change without an entry stays unnoticed, such as a manual edit.
	fullComparisonInterval = 5 * time.Minute
	// maxPollInterval is the longest pause after which a reader still relies on the log. See sessionPropagationDelay.
	maxPollInterval = 10 * time.Second
	// restoreLoadPeriod is how long a restore may continue to replace tables after it was noticed.
	restoreLoadPeriod = 30 * time.Minute
)

// Changes lists the keys whose rows a reader must read again. The rows may be unchanged or deleted.
type Changes struct {
	// All is true if any row may have changed. Keys is then irrelevant.
	All  bool
	Keys []string
}

// With returns the changes with additional keys.
func (c Changes) With(keys []string) Changes {
	c.Keys = sets.List(sets.New(c.Keys...).Insert(keys...))
	return c
}

// ChangeCursor is the state of one reader of the change log. It is not safe for concurrent use.
type ChangeCursor struct {
	Kind ChangeKind
	// Digest returns a checksum of all rows of the kind. It replaces the log while the log may be incomplete.
	Digest func(context.Context) (string, error)
	// HasUnloggedColumns is true if the reader needs columns that neither the log nor Digest covers. Every full
	// comparison then reloads the rows.
	HasUnloggedColumns bool

	position    logPosition
	lastRestore int64
	// incompleteUntil is the time until which rows may change without an entry.
	incompleteUntil time.Time
	// lastDigest is empty if the last poll relied on the log.
	lastDigest string
	// hasRecentKeys is true if the reader has reloaded single keys since the last full comparison.
	hasRecentKeys bool
	// quietDigest is the checksum before the last full reload. It is empty if the reader has reloaded anything since.
	quietDigest string
	// recheckKeys holds the keys that Recheck has added since the last successful poll.
	recheckKeys []string
	// polledAt is the end of the last successful poll, and comparedAt is that of the last full comparison.
	polledAt, comparedAt time.Time
}

// Recheck adds keys to the next changes. A reader must call it for the rows that it has loaded outside of a poll.
func (c *ChangeCursor) Recheck(keys []string) {
	c.recheckKeys = Changes{Keys: c.recheckKeys}.With(keys).Keys
}

// ApplyChanges calls apply once, with the changes that were committed since the cursor's last successful call. The
// first call reports that everything has changed.
func (s *Store) ApplyChanges(ctx context.Context, cursor *ChangeCursor, apply func(Changes) error) error {
	next := *cursor
	changes, err := s.advanceCursor(ctx, &next)
	if err != nil {
		return err
	}
	if err := apply(changes); err != nil {
		return err
	}

	next.polledAt = time.Now()
	next.recheckKeys = nil
	if changes.All {
		next.comparedAt = next.polledAt
		next.hasRecentKeys = false
	}
	*cursor = next
	return nil
}

func (s *Store) advanceCursor(ctx context.Context, c *ChangeCursor) (Changes, error) {
	changes, logErr := s.followLog(ctx, c)
	if logErr == nil {
		s.reportReadableLog(c.Kind)
	}
	changes = changes.With(c.recheckKeys)
	if time.Since(c.polledAt) > maxPollInterval {
		changes.All = true
	}
	isLogComplete := logErr == nil && !c.polledAt.Before(c.incompleteUntil)
	if isLogComplete {
		c.lastDigest = ""
		return c.compareIfDue(ctx, changes)
	}

	// A revocation must not depend on a readable log. The digest precedes the reader's queries, so that the next poll
	// finds a change between the two.
	digest, err := c.Digest(ctx)
	if err != nil {
		return Changes{}, err
	}
	if logErr != nil { // The digest shows that the database is available.
		s.reportUnreadableLog(c.Kind, logErr)
	}
	if digest != c.lastDigest || c.isComparisonDue() {
		changes.All = true
	}
	c.lastDigest = digest
	c.quietDigest = ""
	return changes, nil
}

func (c *ChangeCursor) isComparisonDue() bool {
	return time.Since(c.comparedAt) > fullComparisonInterval
}

// compareIfDue adds the periodic full comparison to the changes from a complete log. If the reader has reloaded nothing
// since the last comparison, an unchanged checksum replaces the reload.
func (c *ChangeCursor) compareIfDue(ctx context.Context, changes Changes) (Changes, error) {
	if changes.All {
		c.quietDigest = ""
		return changes, nil
	}
	if len(changes.Keys) > 0 {
		c.quietDigest = ""
		c.hasRecentKeys = true
	}
	if !c.isComparisonDue() {
		return changes, nil
	}
	if c.hasRecentKeys || c.HasUnloggedColumns {
		return Changes{All: true}, nil
	}

	digest, err := c.Digest(ctx)
	if err != nil {
		return Changes{}, err
	}
	changes.All = digest != c.quietDigest
	c.quietDigest = digest
	c.comparedAt = time.Now()
	return changes, nil
}

// followLog moves the cursor past the new entries, and records any evidence of writes without an entry.
func (s *Store) followLog(ctx context.Context, c *ChangeCursor) (Changes, error) {
	page, err := s.readChanges(ctx, c.Kind, c.position)
	if page.hasLostEntries {
		c.expectUnloggedWrites(restoreLoadPeriod)
	}
	if page.hasLostEntries || errors.Is(err, errTooManyChanges) {
		c.position = logPosition{}
		page, err = s.readChanges(ctx, c.Kind, c.position)
	}
	if err != nil {
		return Changes{}, err
	}

	if page.restoreAge < restoreLoadPeriod {
		c.expectUnloggedWrites(restoreLoadPeriod - page.restoreAge)
	}
	isRestored := page.lastRestore != c.lastRestore
	c.lastRestore = page.lastRestore
	c.position = page.next
	if isRestored || page.keys.Has(allKeys) {
		return Changes{All: true}, nil
	}
	return Changes{Keys: sets.List(page.keys)}, nil
}

func (c *ChangeCursor) expectUnloggedWrites(period time.Duration) {
	if until := time.Now().Add(period); until.After(c.incompleteUntil) {
		c.incompleteUntil = until
	}
}
