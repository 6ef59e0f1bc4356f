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
	// maxPollInterval is the longest pause of a reader in which no older bridge is expected to start, write and stop.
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
	// Digest returns a checksum of all rows of the kind. It is called only while the log may be incomplete.
	Digest func(context.Context) (string, error)

	position    logPosition
	lastRestore int64
	// incompleteUntil is the time until which rows may change without an entry.
	incompleteUntil time.Time
	// lastDigest is empty if the last poll relied on the log.
	lastDigest string
	// polledAt is the end of the last successful poll, and comparedAt is that of the last full comparison.
	polledAt, comparedAt time.Time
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
	if changes.All {
		next.comparedAt = next.polledAt
	}
	*cursor = next
	return nil
}

func (s *Store) advanceCursor(ctx context.Context, c *ChangeCursor) (Changes, error) {
	changes, err := s.followLog(ctx, c)
	if err != nil { // A revocation must not depend on a readable log.
		s.log.Debug("failed to read the change log; comparing checksums instead", "error", err)
	}
	if time.Since(c.polledAt) > maxPollInterval || time.Since(c.comparedAt) > fullComparisonInterval {
		changes.All = true
	}
	isLogComplete := err == nil && !c.polledAt.Before(c.incompleteUntil)
	if isLogComplete {
		c.lastDigest = ""
		return changes, nil
	}

	// The digest precedes the reader's queries, so that the next poll finds a change between the two.
	digest, err := c.Digest(ctx)
	if digest != c.lastDigest {
		changes.All = true
	}
	c.lastDigest = digest
	return changes, err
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

	if page.hasOlderBridge { // Its last transactions can commit after its row is gone.
		c.expectUnloggedWrites(changeCommitTimeout)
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
