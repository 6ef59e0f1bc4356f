package scan

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/store"
)

// Health is how the last look of this bridge at a source ended.
type Health struct {
	Failed bool
	// Refused is how many accounts cannot be taken.
	Refused int
}

// Health tells of both sources.
func (s *Scanner) Health() map[Source]Health {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := map[Source]Health{}
	for _, source := range []Source{Stored, Configured} {
		all[source] = Health{s.said[source] != "", len(s.refused[source])}
	}
	return all
}

// found is what fairlead_scan holds of the last look.
type found struct {
	Seen, Matching, Taken, Deleted, Waiting int
	Refused                                 []Refused
	Problem                                 string
}

// Found is a look at a source, by whichever bridge.
type Found struct {
	Source, Bridge string
	At             time.Time
	found
}

// Found lists the last look at each source.
func (s *Scanner) Found(ctx context.Context) ([]Found, error) {
	rows, err := s.o.Store.Scans(ctx)
	if err != nil {
		return nil, err
	}
	var list []Found
	for _, row := range rows {
		f := Found{Source: row.Source, Bridge: row.Bridge, At: time.UnixMilli(row.ScannedAt).UTC()}
		if !s.o.Rules.looks(Source(row.Source)) && time.Since(f.At) > forgotten {
			continue // accounts.dynamic.scan was taken out
		}
		if err := json.Unmarshal([]byte(row.Result), &f.found); err != nil {
			return nil, fmt.Errorf("cannot decode the scan results of source %q: %w", row.Source, err)
		}
		list = append(list, f)
	}
	return list, nil
}

// Refused is an account that could not be taken.
type Refused struct{ Name, Reason string }

func (s *Scanner) publish(ctx context.Context, source Source, f found) error {
	text, err := json.Marshal(f)
	if err != nil {
		return err
	}
	if f.Taken+f.Deleted > 0 {
		s.o.Log.Info("account scan finished", "source", string(source), "seen", f.Seen, "matching", f.Matching,
			"taken", f.Taken, "deleted", f.Deleted, "waiting", f.Waiting, "refused", len(f.Refused))
	}
	return s.o.Store.PutScan(ctx, store.Scan{Source: string(source), Bridge: s.o.Bridge, Result: string(text)})
}
