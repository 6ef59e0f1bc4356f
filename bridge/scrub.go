package bridge

import (
	"context"
	"errors"
	"time"

	"github.com/fairlead/fairlead/internal/limits"
)

const (
	scrubInterval = 10 * time.Minute
	// scrubOverlap covers operations that end within Clouddriver's usual timeouts.
	scrubOverlap = time.Hour
	// A deep scrub runs at startup and once in each deepScrubInterval. It covers the longest possible operation.
	deepScrubInterval = 24 * time.Hour
	deepScrubOverlap  = limits.OperationTime + deepScrubInterval + scrubOverlap
)

// scrub removes cluster messages that may quote Secrets from the rows that older bridges wrote, until ctx ends. It
// repeats because older bridges keep writing during a rolling upgrade.
func (b *Bridge) scrub(ctx context.Context) error {
	ticker := time.NewTicker(scrubInterval)
	defer ticker.Stop()
	var nextDeep time.Time
	for {
		overlap, deep := scrubOverlap, time.Now().After(nextDeep)
		if deep {
			overlap = deepScrubOverlap
		}
		journal, journalErr := b.store.ScrubGroupChanges(ctx)
		history, historyErr := b.store.ScrubOperations(ctx, overlap)
		switch err := errors.Join(journalErr, historyErr); {
		case err != nil && ctx.Err() == nil:
			b.log.Warn("failed to scrub stored cluster messages", "retry_in", scrubInterval.String(), "error", err)
		case err == nil && (deep || journal+history > 0):
			b.log.Info("scrubbed stored cluster messages", "history_rows", history, "journal_rows", journal)
		}
		if deep && historyErr == nil {
			nextDeep = time.Now().Add(deepScrubInterval)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
	}
}
