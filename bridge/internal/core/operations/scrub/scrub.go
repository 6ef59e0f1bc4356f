// Package scrub removes Kubernetes error messages from the operation history and the rollout journal, because such
// messages may quote Secret data. A failed scrub is retried and never stops the bridge.
package scrub

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/limits"
	"github.com/fairlead/fairlead/internal/wake"
)

const (
	scrubInterval = 10 * time.Minute
	// scrubLookbackPeriod is how far back a regular scrub checks operations again. An operation may have been
	// unfinished during the previous scrub and received its error message later. The period covers operations that end
	// within Clouddriver's usual timeouts.
	scrubLookbackPeriod = time.Hour
	// deepScrubInterval is the time between deep scrubs. A deep scrub looks back far enough to cover the longest
	// possible operation. The first deep scrub runs at startup.
	deepScrubInterval       = 24 * time.Hour
	deepScrubLookbackPeriod = limits.OperationTimeout + deepScrubInterval + scrubLookbackPeriod
)

// Run periodically removes Kubernetes error messages from the rows that older bridges wrote, until ctx is canceled. One
// scrub is not enough, because older bridges keep writing rows during a rolling upgrade.
func Run(ctx context.Context, database *store.Store, log *slog.Logger) error {
	var nextDeep time.Time
	for range wake.NowAndEvery(ctx, scrubInterval) {
		overlap, deep := scrubLookbackPeriod, time.Now().After(nextDeep)
		if deep {
			overlap = deepScrubLookbackPeriod
		}
		journal, journalErr := database.ScrubRollouts(ctx)
		history, historyErr := database.ScrubOperations(ctx, overlap)
		switch err := errors.Join(journalErr, historyErr); {
		case err != nil && ctx.Err() == nil:
			log.Warn("failed to scrub stored cluster messages", "retry_in", scrubInterval.String(), "error", err)
		case err == nil && (deep || journal+history > 0):
			log.Info("scrubbed stored cluster messages", "history_rows", history, "journal_rows", journal)
		}
		if deep && historyErr == nil {
			nextDeep = time.Now().Add(deepScrubInterval)
		}
	}
	return nil
}
