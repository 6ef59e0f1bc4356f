package cacheprobe

import (
	"context"
	"errors"
	"log/slog"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/proto/cats"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

// fakeStore has only a table of services, which gets a new row every second. A row's ID is its creation time.
type fakeStore struct {
	deletesRows bool
	checkErr    error
}

func (fakeStore) Dialect() cats.Dialect { return cats.MySQL }

func (fakeStore) NewestRow(_ context.Context, table string) (store.Row, error) {
	if table != "cats_v1_prod_service" {
		return store.Row{}, nil
	}
	return store.Row{ID: strconv.FormatInt(time.Now().Unix(), 10)}, nil
}

func (s fakeStore) ExistingRows(_ context.Context, _ string, rows []store.Row) (map[string]bool, error) {
	return map[string]bool{rows[0].ID: !s.deletesRows}, s.checkErr
}

// fakeLookup returns a plugin's result for a probe.
type fakeLookup func(*clouddriverv1.CacheProbe) *clouddriverv1.CacheProbeResult

func withLag(lag time.Duration) fakeLookup {
	return func(probe *clouddriverv1.CacheProbe) *clouddriverv1.CacheProbeResult {
		createdAt, _ := strconv.ParseInt(probe.GetRowId(), 10, 64)
		isFound := time.Since(time.Unix(createdAt, 0)) >= lag
		return &clouddriverv1.CacheProbeResult{ProbeId: probe.GetId(), Found: isFound}
	}
}

func noResult(*clouddriverv1.CacheProbe) *clouddriverv1.CacheProbeResult { return nil }

func startProber(t *testing.T, s Store) *Prober {
	p := New(Options{Store: s, TableNamespace: "prod", Log: slog.New(slog.DiscardHandler)})
	go func() { _ = p.Run(t.Context()) }()
	return p
}

// runFakePlugin calls the prober as often as a plugin does, and returns the states that occurred.
func runFakePlugin(p *Prober, duration time.Duration, lookUp fakeLookup) map[State]bool {
	seen := map[State]bool{}
	var result *clouddriverv1.CacheProbeResult
	for start := time.Now(); time.Since(start) < duration; time.Sleep(8 * time.Second) {
		if probe := p.Exchange(result); probe != nil && probe.GetId() != result.GetProbeId() {
			result = lookUp(probe)
		}
		synctest.Wait()
		seen[p.State()] = true
	}
	return seen
}

func TestProber_ReportsMismatchUntilRowIsFound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := startProber(t, fakeStore{})
		if seen := runFakePlugin(p, 110*time.Second, withLag(time.Hour)); seen[Match] || seen[Mismatch] {
			t.Errorf("got the states %v before the fourth miss", seen)
		}
		if runFakePlugin(p, time.Minute, withLag(time.Hour)); p.State() != Mismatch {
			t.Errorf("got %v, want a mismatch", p.State())
		}
		if runFakePlugin(p, time.Minute, withLag(0)); p.State() != Match {
			t.Errorf("got %v, want a match", p.State())
		}
	})
}

func TestProber_ForgetsOldResults(t *testing.T) {
	for _, lag := range []time.Duration{0, time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			p := startProber(t, fakeStore{})
			runFakePlugin(p, 3*time.Minute, withLag(lag))
			if runFakePlugin(p, resultTTL+time.Minute, noResult); p.State() != Unknown {
				t.Errorf("got %v without results", p.State())
			}
			if runFakePlugin(p, time.Minute, withLag(time.Hour))[Mismatch] {
				t.Error("expired misses were counted")
			}
		})
	}
}

func TestProber_RaisesNoFalseAlarm(t *testing.T) {
	for name, c := range map[string]struct {
		store     fakeStore
		lookUp    fakeLookup
		wantMatch bool
	}{
		"same database":                {fakeStore{}, withLag(0), true},
		"lagging replica":              {fakeStore{}, withLag(90 * time.Second), true},
		"deleted rows":                 {fakeStore{deletesRows: true}, withLag(time.Hour), false},
		"failing database":             {fakeStore{checkErr: errors.New("timeout")}, withLag(time.Hour), false},
		"old plugin or failing lookup": {fakeStore{}, noResult, false},
		"result of another probe": {fakeStore{}, func(*clouddriverv1.CacheProbe) *clouddriverv1.CacheProbeResult {
			return &clouddriverv1.CacheProbeResult{ProbeId: "other"}
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				seen := runFakePlugin(startProber(t, c.store), 30*time.Minute, c.lookUp)
				if seen[Mismatch] || seen[Match] != c.wantMatch {
					t.Errorf("got the states %v", seen)
				}
			})
		})
	}
}
