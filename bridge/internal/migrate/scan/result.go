package scan

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// SourceHealth is the outcome of this bridge's last scan of a source.
type SourceHealth struct {
	Failed bool
	// RejectedCount is the number of accounts that could not be imported.
	RejectedCount int
}

// Health returns the health of both sources.
func (s *Scanner) Health() map[Source]SourceHealth {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := map[Source]SourceHealth{}
	for _, source := range []Source{StoredSource, ConfiguredSource} {
		all[source] = SourceHealth{s.lastError[source] != "", len(s.rejectedImports[source])}
	}
	return all
}

// summary is the outcome of a scan. It is stored as JSON in fairlead_scan, so its field names must not change.
//
// Seen counts the accounts in the source, and Matching counts the accounts that the rules select. Taken counts the
// imported accounts, Deleted the deleted accounts, and Waiting the accounts whose import was deferred. Refused lists
// the accounts that could not be imported. Problem is the error of a failed scan.
type summary struct {
	Seen, Matching, Taken, Deleted, Waiting int
	Refused                                 []RejectedAccount
	Problem                                 string
	ProblemCode                             reasoncode.Code
}

// Result describes the last scan of a source by any bridge.
type Result struct {
	Source, Bridge string
	ScannedAt      time.Time
	summary
}

// Results returns the last scan of each source.
func (s *Scanner) Results(ctx context.Context) ([]Result, error) {
	rows, err := s.opts.Store.ScanResults(ctx)
	if err != nil {
		return nil, err
	}
	var list []Result
	for _, row := range rows {
		f := Result{Source: row.Source, Bridge: row.Bridge, ScannedAt: time.UnixMilli(row.ScannedAt).UTC()}
		if !s.opts.Rules.shouldScan(Source(row.Source)) && time.Since(f.ScannedAt) > staleResultTTL {
			continue // The source is no longer configured in accounts.dynamic.scan.
		}
		if err := json.Unmarshal([]byte(row.ResultJSON), &f.summary); err != nil {
			return nil, fmt.Errorf("cannot decode the scan results of source %q: %w", row.Source, err)
		}
		list = append(list, f)
	}
	return list, nil
}

// RejectedAccount is an account that could not be imported.
type RejectedAccount struct {
	Name, Reason string
	ReasonCode   reasoncode.Code
}

func (s *Scanner) storeSummary(ctx context.Context, source Source, f summary) error {
	text, err := json.Marshal(f)
	if err != nil {
		return err
	}
	if f.Taken+f.Deleted > 0 {
		s.opts.Log.Info("account scan finished", "source", string(source), "seen", f.Seen, "matching", f.Matching,
			"taken", f.Taken, "deleted", f.Deleted, "waiting", f.Waiting, "refused", len(f.Refused))
	}
	return s.opts.Store.PutScanResult(ctx, store.ScanResult{Source: string(source), Bridge: s.opts.BridgeName,
		ResultJSON: string(text)})
}
